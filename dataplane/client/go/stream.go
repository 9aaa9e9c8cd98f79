// SPDX-License-Identifier: Apache-2.0

//go:build cgo

package cairn

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A stream is a scan, watch, observer, lock or session of the bridge.
type stream struct {
	client *Client
	tag    uint64
}

func (c *Client) open(ctx context.Context, request message) (stream, error) {
	s := stream{c, c.lastTag.Add(1)}
	request.tag = s.tag
	_, err := c.call(ctx, request)
	if err != nil {
		s.abandon()
	}
	return s, err
}

func (s stream) next(ctx context.Context) (message, error) {
	return s.client.call(ctx, message{kind: kindNext, stream: s.tag})
}

// abandon closes the stream without waiting.
func (s stream) abandon() {
	_ = s.client.submit(&message{kind: kindClose, stream: s.tag})
}

// each visits the remaining items, and then closes the stream.
func (s stream) each(ctx context.Context, visit func(*message) error) error {
	defer s.abandon()
	for {
		response, err := s.next(ctx)
		if errors.Is(err, ErrNotFound) {
			return nil
		} else if errors.Is(err, ErrConflict) {
			return fmt.Errorf("%w: the cluster was recovered or created again; start over", err)
		} else if err != nil {
			return err
		}
		for i := range response.parts {
			if err := visit(&response.parts[i]); err != nil {
				return err
			}
		}
	}
}

// A ReadOption modifies a scan, a range or a watch.
type ReadOption uint16

// KeysOnly omits the values.
const KeysOnly ReadOption = flagKeysOnly

func flags(options []ReadOption) (code uint16) {
	for _, option := range options {
		code |= uint16(option)
	}
	return code
}

// Scan calls visit for the keys with a prefix, until that returns an error, which Scan then
// returns. The keys are unordered and may repeat. A scan is not a snapshot.
func (c *Client) Scan(ctx context.Context, prefix string, visit func(Entry) error, options ...ReadOption) error {
	return c.entries(ctx, message{kind: kindScan, key: prefix, code: flags(options)}, visit)
}

// A Range selects keys. Its bounds are whole keys that start with the prefix, or empty.
type Range struct {
	Prefix  string
	Start   string // only keys from this one upwards; excludes After
	After   string // only greater keys
	Before  string // only smaller keys
	Limit   int    // the maximum number of keys, or 0 for all
	Reverse bool   // descending order
}

// Range is like Scan, but visits the keys in byte order and at most once. It is not a snapshot.
func (c *Client) Range(ctx context.Context, r Range, visit func(Entry) error, options ...ReadOption) error {
	request := message{kind: kindRange, key: r.Prefix, code: flags(options), number: int64(r.Limit),
		parts: []message{{key: r.Start}, {key: r.After}, {key: r.Before}}}
	if r.Reverse {
		request.code |= flagReverse
	}
	return c.entries(ctx, request, visit)
}

func (c *Client) entries(ctx context.Context, request message, visit func(Entry) error) error {
	s, err := c.open(ctx, request)
	if err != nil {
		return err
	}
	return s.each(ctx, func(item *message) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return visit(item.entry())
	})
}

// Count returns the number of keys with a prefix.
func (c *Client) Count(ctx context.Context, prefix string) (int64, error) {
	response, err := c.call(ctx, message{kind: kindCount, key: prefix})
	return response.number, err
}

// A Feed delivers items on a channel, until its context ends, its client is closed or it fails.
type Feed[T any] struct {
	C <-chan T // closed at the end

	stream stream
	ended  chan struct{}
	err    error
}

// Err returns why C was closed, or nil if it is open.
func (f *Feed[T]) Err() error {
	select {
	case <-f.ended:
		return f.err
	default:
		return nil
	}
}

func follow[T any](ctx context.Context, c *Client, request message, convert func(*message) T) (*Feed[T], error) {
	s, err := c.open(ctx, request)
	if err != nil {
		return nil, err
	}
	items := make(chan T)
	f := &Feed[T]{C: items, stream: s, ended: make(chan struct{})}
	go func() {
		f.err = s.each(ctx, func(item *message) error {
			select {
			case items <- convert(item):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			case <-c.closing:
				return ErrClosed
			}
		})
		close(f.ended)
		close(items)
	}()
	return f, nil
}

// An EventType classifies the events of a watch.
type EventType uint16

const (
	// EventPut reports a key's value and version.
	EventPut EventType = kindPut
	// EventDelete reports that a key was deleted or has expired.
	EventDelete EventType = kindDelete
	// EventSynced follows the events for all writes before the watch, or before Watch.Sync.
	EventSynced EventType = kindSynced
	// EventStalled reports that no node has served the watch for the client's timeout. The watch
	// continues, but events may be late.
	EventStalled EventType = kindStalled
)

func (t EventType) String() string {
	return map[EventType]string{
		EventPut: "put", EventDelete: "delete", EventSynced: "synced", EventStalled: "stalled",
	}[t]
}

// An Event is an item of a watch. EventPut sets all fields, and EventDelete sets Key.
type Event struct {
	Type    EventType
	Key     string
	Value   []byte
	Version Version
	TTL     time.Duration
}

// A Watch delivers the current state of its keys, EventSynced, and then the latest state of each
// key that changes. Intermediate values may be skipped. Cancel its context to end it.
type Watch struct{ *Feed[Event] }

// Watch watches one key.
func (c *Client) Watch(ctx context.Context, key string, options ...ReadOption) (*Watch, error) {
	request := message{kind: kindWatch, key: key, code: flags(options)}
	feed, err := follow(ctx, c, request, func(m *message) Event {
		return Event{EventType(m.kind), m.key, m.value, m.version, m.ttl}
	})
	if err != nil {
		return nil, err
	}
	return &Watch{feed}, nil
}

// WatchPrefix watches all keys with a prefix.
func (c *Client) WatchPrefix(ctx context.Context, prefix string, options ...ReadOption) (*Watch, error) {
	return c.Watch(ctx, prefix, ReadOption(flagPrefix|flags(options)))
}

// Sync requests another EventSynced, which covers all writes before the call. It does nothing if
// the watch has ended.
func (w *Watch) Sync() {
	_ = w.stream.client.submit(&message{kind: kindSync, stream: w.stream.tag})
}
