// SPDX-License-Identifier: Apache-2.0

//go:build cgo

package cairn

import (
	"context"
	"errors"
	"time"
)

// A Lock is a held lock, or the leadership of an election. It is renewed automatically. If its
// holder fails, another client can acquire it after the TTL.
type Lock struct {
	holding
	token uint64
}

func (c *Client) lock(ctx context.Context, request message, limit time.Duration) (*Lock, error) {
	request.kind = kindLock
	h, response, err := c.acquire(ctx, request, limit)
	if errors.Is(err, ErrConflict) {
		return nil, ErrLocked
	} else if err != nil {
		return nil, err
	}
	return &Lock{h, uint64(response.number)}, nil
}

// Lock waits for a lock, in the order of the requests, and also through outages. The context covers
// only that wait. After an error, the request is withdrawn. If the deadline passes while the
// cluster has been unreachable for a second, the error also matches ErrNotServing.
func (c *Client) Lock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, message{key: name, ttl: ttl}, 0)
}

// TryLock is like Lock, but returns ErrLocked instead of waiting for another client.
func (c *Client) TryLock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, message{key: name, ttl: ttl, code: flagTry}, c.timeout)
}

// Elect is like Lock. Observers see the value while this candidate is the leader.
func (c *Client) Elect(ctx context.Context, name string, value []byte, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, message{key: name, value: value, ttl: ttl}, 0)
}

// Token returns the fencing token. The tokens of one name increase with each holder.
func (l *Lock) Token() uint64 { return l.token }

// Remaining returns how long the lock stays held without another renewal, or 0.
func (l *Lock) Remaining() time.Duration {
	if l.ctx.Err() != nil {
		return 0
	}
	return l.stream.client.heldFor(l.stream.tag)
}

// Held becomes false before another client can acquire the lock. It reads the clock, so it is
// correct even directly after the process was paused.
func (l *Lock) Held() bool { return l.Remaining() > 0 }

// Lost returns a channel that is closed when the lock is lost or released.
func (l *Lock) Lost() <-chan struct{} { return l.ctx.Done() }

// Context returns a context that is cancelled when the lock is lost or released.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock. Call it even if the lock is lost. After ErrUnknownOutcome, the client
// keeps trying in the background.
func (l *Lock) Unlock(ctx context.Context) error { return l.release(ctx) }

// A Leader is the holder of a lock or the leader of an election. Token is 0 if there is none.
type Leader struct {
	Value []byte
	Token uint64
	Lease LeaseID
}

func leaderOf(m *message) Leader { return Leader{m.value, uint64(m.number), m.lease} }

// Leader returns the current leader, or ErrNotFound.
func (c *Client) Leader(ctx context.Context, name string) (Leader, error) {
	response, err := c.call(ctx, message{kind: kindLeader, key: name})
	return leaderOf(&response), err
}

// Observe delivers the current leader, and then each change. Leaders may be skipped.
func (c *Client) Observe(ctx context.Context, name string) (*Feed[Leader], error) {
	return follow(ctx, c, message{kind: kindObserve, key: name}, leaderOf)
}
