// SPDX-License-Identifier: Apache-2.0

//go:build cgo

package cairn

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A LeaseID identifies a lease. When a lease ends, its attached keys are deleted atomically.
type LeaseID uint64

// String returns the 16 hexadecimal digits that cairnctl uses.
func (id LeaseID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// LeaseInfo describes a lease.
type LeaseInfo struct {
	TTL, Remaining time.Duration
	Keys           []string
}

func (c *Client) callLease(ctx context.Context, kind uint16, id LeaseID) (message, error) {
	request := message{kind: kind}
	request.setLease(id)
	return c.call(ctx, request)
}

// GrantLease creates a lease that the application renews. See also NewLease.
func (c *Client) GrantLease(ctx context.Context, ttl time.Duration) (LeaseID, error) {
	response, err := c.call(ctx, message{kind: kindGrant, ttl: ttl})
	return response.lease, err
}

// RenewLease restarts the TTL of a lease, or returns ErrLeaseEnded.
func (c *Client) RenewLease(ctx context.Context, id LeaseID) error {
	_, err := c.callLease(ctx, kindRenew, id)
	return err
}

// RevokeLease ends a lease and deletes its keys, or returns ErrLeaseEnded.
func (c *Client) RevokeLease(ctx context.Context, id LeaseID) error {
	_, err := c.callLease(ctx, kindRevoke, id)
	return err
}

// InspectLease describes a lease, or returns ErrLeaseEnded.
func (c *Client) InspectLease(ctx context.Context, id LeaseID) (LeaseInfo, error) {
	response, err := c.callLease(ctx, kindInspect, id)
	info := LeaseInfo{TTL: response.ttl, Remaining: time.Duration(response.number)}
	for _, part := range response.parts {
		info.Keys = append(info.Keys, part.key)
	}
	return info, err
}

// ListLeases returns the leases that the credential may inspect.
func (c *Client) ListLeases(ctx context.Context) (ids []LeaseID, err error) {
	response, err := c.call(ctx, message{kind: kindLeases})
	for _, part := range response.parts {
		ids = append(ids, part.lease)
	}
	return ids, err
}

// A holding is a lock or a lease that libcairn renews.
type holding struct {
	stream stream
	ctx    context.Context
	cancel context.CancelFunc
}

// acquire returns the stream's first response. A limit other than 0 bounds the wait.
func (c *Client) acquire(ctx context.Context, request message, limit time.Duration) (holding, message, error) {
	s, err := c.open(ctx, request)
	if err != nil {
		return holding{}, message{}, err
	}
	limited := ctx
	if limit != 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	start := time.Now()
	response, err := s.next(limited)
	if err != nil {
		if request.kind == kindLock && ctx.Err() == context.DeadlineExceeded && time.Since(start) >= outageTime {
			_, state := c.call(context.Background(), message{kind: kindSync, stream: s.tag})
			if errors.Is(state, ErrNotServing) {
				err = deadlineInOutage{}
			}
		}
		s.abandon()
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			err = ErrNotServing
		}
		return holding{}, message{}, err
	}
	h := holding{stream: s}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	go func() {
		_, _ = s.next(h.ctx)
		h.cancel()
	}()
	return h, response, nil
}

// release starts the release even if ctx has ended, as it often has in a deferred call.
func (h *holding) release(ctx context.Context) error {
	h.cancel()
	request := message{kind: kindClose, stream: h.stream.tag}
	_, err := h.stream.client.call(ctx, request)
	if err != nil && err == ctx.Err() {
		h.stream.abandon()
		return interrupted(&request, err)
	}
	return err
}

// A Lease is renewed automatically until it is revoked or its client is closed.
type Lease struct {
	holding
	id     LeaseID
	mutex  sync.Mutex
	lapsed chan struct{} // nil unless a goroutine is waiting to close it
}

// NewLease grants a Lease. The context covers only the grant.
func (c *Client) NewLease(ctx context.Context, ttl time.Duration) (*Lease, error) {
	h, response, err := c.acquire(ctx, message{kind: kindSession, ttl: ttl}, c.timeout)
	if errors.Is(err, ErrNotFound) {
		return nil, ErrLeaseEnded
	} else if err != nil {
		return nil, err
	}
	return &Lease{holding: h, id: response.lease}, nil
}

// ID returns the ID to pass to WithLease.
func (l *Lease) ID() LeaseID { return l.id }

// Ended returns a channel that is closed when the lease is no longer renewed, or the cluster
// reports that it has ended. It stays open while the cluster is unreachable; see Lapsed.
func (l *Lease) Ended() <-chan struct{} { return l.ctx.Done() }

// Remaining returns how long the lease certainly lasts without another renewal, or 0.
func (l *Lease) Remaining() time.Duration {
	if l.ctx.Err() != nil {
		return 0
	}
	return l.stream.client.heldFor(l.stream.tag)
}

// Lapsed returns a channel that is closed when the lease may have ended, even if the cluster is
// unreachable. If a later renewal succeeds, the next call returns a new channel.
func (l *Lease) Lapsed() <-chan struct{} {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.lapsed == nil {
		lapsed := make(chan struct{})
		if l.Remaining() == 0 {
			close(lapsed)
			return lapsed
		}
		l.lapsed = lapsed
		go l.awaitLapse()
	}
	return l.lapsed
}

// awaitLapse sleeps briefly, because timers do not count the time of a suspension.
func (l *Lease) awaitLapse() {
	const pauseMax = 250 * time.Millisecond
	for pause := l.Remaining(); pause > 0; pause = l.Remaining() {
		if pause > pauseMax {
			pause = pauseMax
		}
		select {
		case <-l.ctx.Done():
		case <-time.After(pause):
		}
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	close(l.lapsed)
	l.lapsed = nil
}

// Revoke ends the lease and deletes its keys. If the cluster is unreachable, the lease expires.
func (l *Lease) Revoke(ctx context.Context) error { return l.release(ctx) }
