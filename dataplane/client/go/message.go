// SPDX-License-Identifier: Apache-2.0

package cairn

// #include <cairn_bridge.h>
import "C"

import (
	"fmt"
	"math"
	"time"
	"unsafe"
)

const (
	kindGet       = C.CAIRN_MESSAGE_GET
	kindPut       = C.CAIRN_MESSAGE_PUT
	kindDelete    = C.CAIRN_MESSAGE_DELETE
	kindIncr      = C.CAIRN_MESSAGE_INCR
	kindExpire    = C.CAIRN_MESSAGE_EXPIRE
	kindTTL       = C.CAIRN_MESSAGE_TTL
	kindTxn       = C.CAIRN_MESSAGE_TXN
	kindCount     = C.CAIRN_MESSAGE_COUNT
	kindGrant     = C.CAIRN_MESSAGE_GRANT
	kindRenew     = C.CAIRN_MESSAGE_RENEW
	kindRevoke    = C.CAIRN_MESSAGE_REVOKE
	kindInspect   = C.CAIRN_MESSAGE_INSPECT
	kindLeases    = C.CAIRN_MESSAGE_LEASES
	kindLeader    = C.CAIRN_MESSAGE_LEADER
	kindIfVersion = C.CAIRN_MESSAGE_IF_VERSION
	kindIfValue   = C.CAIRN_MESSAGE_IF_VALUE
	kindIfNumber  = C.CAIRN_MESSAGE_IF_NUMBER
	kindElse      = C.CAIRN_MESSAGE_ELSE
	kindNext      = C.CAIRN_MESSAGE_NEXT
	kindClose     = C.CAIRN_MESSAGE_CLOSE
	kindSync      = C.CAIRN_MESSAGE_SYNC
	kindScan      = C.CAIRN_MESSAGE_SCAN
	kindRange     = C.CAIRN_MESSAGE_RANGE
	kindWatch     = C.CAIRN_MESSAGE_WATCH
	kindObserve   = C.CAIRN_MESSAGE_OBSERVE
	kindLock      = C.CAIRN_MESSAGE_LOCK
	kindSession   = C.CAIRN_MESSAGE_SESSION
	kindSynced    = C.CAIRN_MESSAGE_SYNCED
	kindStalled   = C.CAIRN_MESSAGE_STALLED

	flagPrefix   = C.CAIRN_MESSAGE_PREFIX
	flagKeysOnly = C.CAIRN_MESSAGE_KEYS_ONLY
	flagReverse  = C.CAIRN_MESSAGE_REVERSE
	flagTry      = C.CAIRN_MESSAGE_TRY

	headerBytes = C.sizeof_struct_cairn_message
)

// A message is a request, a response or one of their parts, as cairn_bridge.h describes.
type message struct {
	tag, stream  uint64
	kind, code   uint16
	key          string
	value        []byte
	version      Version
	number       int64
	ttl, timeout time.Duration
	lease        LeaseID
	parts        []message
	invalid      error // why the request must not be submitted
}

func (m *message) check() error {
	keyMax, valueMax := int(C.CAIRN_KEY_BYTES_MAX), int(C.CAIRN_LARGE_BYTES_MAX)
	if m.kind == kindLock {
		keyMax, valueMax = C.CAIRN_LOCK_NAME_BYTES_MAX, C.CAIRN_LOCK_VALUE_BYTES_MAX
	}
	hasLeaseTTL := m.kind == kindGrant || m.kind == kindSession || m.kind == kindLock
	switch {
	case m.invalid != nil:
		return m.invalid
	case len(m.key) > keyMax:
		return fmt.Errorf("%w: the key or name has %d bytes, and the limit is %d", ErrTooLarge, len(m.key), keyMax)
	case len(m.value) > valueMax:
		return fmt.Errorf("%w: the value has %d bytes, and the limit is %d", ErrTooLarge, len(m.value), valueMax)
	case hasLeaseTTL && (m.ttl < C.CAIRN_LEASE_TTL_MIN_NS || m.ttl > C.CAIRN_LEASE_TTL_MAX_NS):
		return fmt.Errorf("%w: TTL %v: the TTL of a lease is from 1 second to 365 days", ErrBadRequest, m.ttl)
	case m.ttl != 0 && m.lease != 0:
		return fmt.Errorf("%w: a key cannot have both a TTL and a lease", ErrBadRequest)
	}
	for i := range m.parts {
		if err := m.parts[i].check(); err != nil {
			return err
		}
	}
	return nil
}

func (m *message) size() int {
	size := headerBytes + len(m.key) + len(m.value)
	for i := range m.parts {
		size += m.parts[i].size()
	}
	return size
}

func (m *message) encode() ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	if m.size() > math.MaxUint32 {
		return nil, statusErrors[C.CAIRN_TOO_LARGE]
	}
	return m.appendTo(make([]byte, 0, m.size())), nil
}

func bytesOf(header *C.struct_cairn_message) []byte {
	return (*[headerBytes]byte)(unsafe.Pointer(header))[:]
}

func (m *message) appendTo(data []byte) []byte {
	header := C.struct_cairn_message{
		tag:         C.uint64_t(m.tag),
		bytes:       C.uint32_t(m.size()),
		kind:        C.uint16_t(m.kind),
		code:        C.uint16_t(m.code),
		key_bytes:   C.uint32_t(len(m.key)),
		value_bytes: C.uint32_t(len(m.value)),
		version:     m.version.native(),
		number:      C.int64_t(m.number),
		ttl_ns:      C.uint64_t(m.ttl),
		lease:       C.uint64_t(m.lease),
		stream:      C.uint64_t(m.stream),
		timeout_ns:  C.uint64_t(m.timeout),
	}
	data = append(append(append(data, bytesOf(&header)...), m.key...), m.value...)
	for i := range m.parts {
		data = m.parts[i].appendTo(data)
	}
	return data
}

// decode copies the first message out of data.
func decode(data []byte) (m message, rest []byte) {
	var header C.struct_cairn_message
	copy(bytesOf(&header), data)
	body := data[headerBytes:header.bytes]
	m = message{
		tag:   uint64(header.tag),
		kind:  uint16(header.kind),
		code:  uint16(header.code),
		key:   string(body[:header.key_bytes]),
		value: append([]byte{}, body[header.key_bytes:][:header.value_bytes]...),
		version: Version{uint64(header.version.number), uint32(header.version.node),
			uint32(header.version.incarnation)},
		number: int64(header.number),
		ttl:    time.Duration(header.ttl_ns),
		lease:  LeaseID(header.lease),
	}
	for parts := body[header.key_bytes+header.value_bytes:]; len(parts) != 0; {
		var part message
		part, parts = decode(parts)
		m.parts = append(m.parts, part)
	}
	return m, data[header.bytes:]
}

func (m *message) setTTL(ttl time.Duration) {
	m.ttl = ttl
	if ttl <= 0 || ttl > C.CAIRN_TIME_MAX {
		m.invalid = fmt.Errorf("%w: TTL %v: must be above 0 and at most 250 years", ErrBadRequest, ttl)
	}
}

func (m *message) setLease(id LeaseID) {
	m.lease = id
	if id == 0 {
		m.invalid = fmt.Errorf("%w: 0 is not a lease ID; use the result of GrantLease", ErrBadRequest)
	}
}

func (m *message) entry() Entry {
	return Entry{Key: m.key, Value: m.value, Version: m.version, TTL: m.ttl}
}
