// SPDX-License-Identifier: Apache-2.0

//go:build cgo

package cairn

import (
	"context"
	"time"
)

// A Relation is the operator of a Comparison.
type Relation uint16

// The relations, in the order of enum cairn_relation.
const (
	Equal Relation = iota
	NotEqual
	Less
	LessEqual
	Greater
	GreaterEqual
)

// A Comparison is a condition of a transaction.
type Comparison struct{ request message }

// IfVersion compares a key's version. A missing key has the zero Version.
func IfVersion(key string, relation Relation, version Version) Comparison {
	return Comparison{message{kind: kindIfVersion, key: key, code: uint16(relation), version: version}}
}

// IfExists holds if the key exists.
func IfExists(key string) Comparison { return IfVersion(key, NotEqual, Version{}) }

// IfAbsent holds if the key does not exist.
func IfAbsent(key string) Comparison { return IfVersion(key, Equal, Version{}) }

// IfValue compares a key's bytes. It never holds for a missing key.
func IfValue(key string, relation Relation, value []byte) Comparison {
	return Comparison{message{kind: kindIfValue, key: key, code: uint16(relation), value: value}}
}

// IfNumber compares a decimal value. A missing key counts as 0. It never holds for other values.
func IfNumber(key string, relation Relation, number int64) Comparison {
	return Comparison{message{kind: kindIfNumber, key: key, code: uint16(relation), number: number}}
}

// An Op is an operation of a transaction.
type Op struct{ request message }

// OpGet is Client.Get in a transaction.
func OpGet(key string) Op { return Op{message{kind: kindGet, key: key}} }

// OpPut is Client.Put in a transaction. A transaction can attach keys to only one lease.
func OpPut(key string, value []byte, options ...PutOption) Op {
	op := Op{message{kind: kindPut, key: key, value: value}}
	for _, apply := range options {
		apply(&op.request)
	}
	return op
}

// OpDelete is Client.Delete in a transaction.
func OpDelete(key string) Op { return Op{message{kind: kindDelete, key: key}} }

// OpIncr is Client.Incr in a transaction.
func OpIncr(key string, delta int64) Op { return Op{message{kind: kindIncr, key: key, number: delta}} }

// OpExpire is Client.Expire in a transaction.
func OpExpire(key string, ttl time.Duration) Op {
	op := OpPersist(key)
	op.request.setTTL(ttl)
	return op
}

// OpPersist is Client.Persist in a transaction.
func OpPersist(key string) Op { return Op{message{kind: kindExpire, key: key}} }

// A Txn atomically executes Then if all comparisons hold, and otherwise Else.
type Txn struct {
	If         []Comparison
	Then, Else []Op
}

// A Result is the outcome of one Op. Only OpGet sets the Entry's Value and TTL.
type Result struct {
	Entry
	Found  bool  // false if OpGet, OpDelete, OpExpire or OpPersist found no key
	Number int64 // the sum of OpIncr
}

// A TxnResult has one Result for each Op of the executed branch.
type TxnResult struct {
	Succeeded bool // all comparisons held
	Results   []Result
}

// Txn runs a transaction. A comparison that does not hold is not an error.
func (c *Client) Txn(ctx context.Context, txn Txn) (TxnResult, error) {
	request := message{kind: kindTxn}
	for _, comparison := range txn.If {
		request.parts = append(request.parts, comparison.request)
	}
	for _, ops := range [][]Op{txn.Then, {{message{kind: kindElse}}}, txn.Else} {
		for _, op := range ops {
			request.parts = append(request.parts, op.request)
		}
	}
	response, err := c.call(ctx, request)
	result := TxnResult{Succeeded: response.number != 0}
	for _, part := range response.parts {
		result.Results = append(result.Results, Result{part.entry(), part.code == 0, part.number})
	}
	return result, err
}

// GetMany reads up to 1,024 keys at one instant, and returns a Result for each.
func (c *Client) GetMany(ctx context.Context, keys ...string) ([]Result, error) {
	var txn Txn
	if len(keys) == 0 {
		return nil, nil
	}
	for _, key := range keys {
		txn.Then = append(txn.Then, OpGet(key))
	}
	result, err := c.Txn(ctx, txn)
	return result.Results, err
}
