// SPDX-License-Identifier: Apache-2.0

//go:build cgo

package cairn

import (
	"context"
	"time"
)

// An Entry is the state of a key.
type Entry struct {
	Key     string
	Value   []byte
	Version Version
	TTL     time.Duration // what remained when the key was read, or 0; scans omit it
}

// A PutOption limits the lifetime of a key. A write without one removes any TTL or lease.
type PutOption func(*message)

// WithTTL makes the key expire.
func WithTTL(ttl time.Duration) PutOption {
	return func(m *message) { m.setTTL(ttl) }
}

// WithLease attaches the key to a lease. If that has ended, the write fails with ErrLeaseEnded.
func WithLease(id LeaseID) PutOption {
	return func(m *message) { m.setLease(id) }
}

func (c *Client) update(ctx context.Context, op Op, conditions ...message) (Version, error) {
	op.request.parts = conditions
	response, err := c.call(ctx, op.request)
	if err != nil {
		return Version{}, err
	}
	return response.version, nil
}

// Get reads a key, or returns ErrNotFound.
func (c *Client) Get(ctx context.Context, key string) (Entry, error) {
	response, err := c.call(ctx, OpGet(key).request)
	if err != nil {
		return Entry{}, err
	}
	response.key = key
	return response.entry(), nil
}

// Put writes a key, and returns its new version.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...PutOption) (Version, error) {
	return c.update(ctx, OpPut(key, value, options...))
}

// CompareAndSet is Put if the key has the expected version, and otherwise returns ErrConflict. The
// zero Version requires that the key does not exist.
func (c *Client) CompareAndSet(ctx context.Context, key string, expected Version, value []byte, options ...PutOption) (Version, error) {
	return c.update(ctx, OpPut(key, value, options...), message{kind: kindIfVersion, version: expected})
}

// CompareValueAndSet is Put if the key has the expected value, and otherwise returns ErrConflict.
func (c *Client) CompareValueAndSet(ctx context.Context, key string, expected, value []byte, options ...PutOption) (Version, error) {
	return c.update(ctx, OpPut(key, value, options...), message{kind: kindIfValue, value: expected})
}

// Delete deletes a key, or returns ErrNotFound.
func (c *Client) Delete(ctx context.Context, key string) error {
	_, err := c.update(ctx, OpDelete(key))
	return err
}

// CompareAndDelete deletes a key if it has the expected version, and otherwise returns ErrConflict.
func (c *Client) CompareAndDelete(ctx context.Context, key string, expected Version) error {
	_, err := c.update(ctx, OpDelete(key), message{kind: kindIfVersion, version: expected})
	return err
}

// CompareValueAndDelete deletes a key if it has the expected value, and otherwise returns
// ErrConflict.
func (c *Client) CompareValueAndDelete(ctx context.Context, key string, expected []byte) error {
	_, err := c.update(ctx, OpDelete(key), message{kind: kindIfValue, value: expected})
	return err
}

// Incr adds to a decimal value and returns the sum. A missing key counts as 0.
func (c *Client) Incr(ctx context.Context, key string, delta int64) (int64, error) {
	response, err := c.call(ctx, OpIncr(key, delta).request)
	if err != nil {
		return 0, err
	}
	return response.number, nil
}

// Expire sets the TTL of a key, or returns ErrNotFound.
func (c *Client) Expire(ctx context.Context, key string, ttl time.Duration) error {
	_, err := c.update(ctx, OpExpire(key, ttl))
	return err
}

// Persist removes the TTL of a key, or returns ErrNotFound.
func (c *Client) Persist(ctx context.Context, key string) error {
	_, err := c.update(ctx, OpPersist(key))
	return err
}

// TTL returns the remaining TTL of a key, 0 if it has none, or ErrNotFound.
func (c *Client) TTL(ctx context.Context, key string) (time.Duration, error) {
	response, err := c.call(ctx, message{kind: kindTTL, key: key})
	return response.ttl, err
}
