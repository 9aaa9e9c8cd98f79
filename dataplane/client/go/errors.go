// SPDX-License-Identifier: Apache-2.0

package cairn

// #include <cairn_bridge.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Test for these errors with errors.Is.
var (
	// ErrUnknownOutcome means that an update may have taken effect, may never do so, or may do
	// so later. If a context or Close interrupted the update, the error matches that cause too.
	ErrUnknownOutcome = errors.New("cairn: the outcome is unknown: the update may have taken effect, or may do so later")

	ErrNotFound   = errors.New("cairn: not found")
	ErrConflict   = errors.New("cairn: conflict")
	ErrLocked     = errors.New("cairn: the lock is taken")
	ErrLeaseEnded = errors.New("cairn: the lease has ended or never existed; grant a new one")
	ErrClosed     = errors.New("cairn: the client is closed")
	ErrBusy       = errors.New("cairn: the cluster or client is overloaded, or a key stayed locked; retry later")
	ErrNoSpace    = errors.New("cairn: a node's store or log is nearly full; run cairnctl health")
	ErrNotServing = errors.New("cairn: no node could serve the request in time; check the endpoints and cairnctl status")
	ErrTooLarge   = errors.New("cairn: too large")
	ErrDenied     = errors.New("cairn: permission denied; check the credential file (CAIRN_KEY) and its prefixes")
	ErrNotANumber = errors.New("cairn: the value is not a 64-bit decimal integer")
	ErrOverflow   = errors.New("cairn: the sum would overflow a signed 64-bit integer")
	ErrBadRequest = errors.New("cairn: bad request")
	ErrOldRelease = errors.New("cairn: the nodes and this library are more than one release apart; upgrade the older side")
)

// statusClosed is not a status of libcairn. It ends the calls that are in flight during Close.
const statusClosed = 0xffff

var statusErrors = map[uint16]error{
	C.CAIRN_NOT_FOUND:   ErrNotFound,
	C.CAIRN_CONFLICT:    ErrConflict,
	C.CAIRN_BUSY:        ErrBusy,
	C.CAIRN_NO_SPACE:    ErrNoSpace,
	C.CAIRN_NOT_SERVING: ErrNotServing,
	C.CAIRN_TOO_LARGE: fmt.Errorf("%w for the path MTU, or for the limits of 512 bytes per key, "+
		"1 MiB per value, and 1,024 keys per transaction or lease", ErrTooLarge),
	C.CAIRN_DENIED:       ErrDenied,
	C.CAIRN_UNKNOWN:      ErrUnknownOutcome,
	C.CAIRN_NOT_A_NUMBER: ErrNotANumber,
	C.CAIRN_OVERFLOW:     ErrOverflow,
	C.CAIRN_BAD_REQUEST:  fmt.Errorf("%w: an empty key, an invalid version or several leases", ErrBadRequest),
	C.CAIRN_EVICTED:      ErrUnknownOutcome,
	C.CAIRN_OLD_RELEASE:  ErrOldRelease,
}

// A localError matches the error of its status, but its message names a cause in this process.
type localError struct {
	status error
	reason string
}

func (e localError) Error() string { return "cairn: " + e.reason }
func (e localError) Unwrap() error { return e.status }

type interruptedUpdate struct{ cause error }

func (e interruptedUpdate) Error() string        { return fmt.Sprintf("%v (%v)", ErrUnknownOutcome, e.cause) }
func (e interruptedUpdate) Is(target error) bool { return target == ErrUnknownOutcome }
func (e interruptedUpdate) Unwrap() error        { return e.cause }

// A shorter wait does not show that the cluster is unreachable.
const outageTime = 900 * time.Millisecond

// A deadlineInOutage ends the wait for a lock that may be free.
type deadlineInOutage struct{}

func (deadlineInOutage) Error() string {
	return fmt.Sprintf("%v (%v)", ErrNotServing, context.DeadlineExceeded)
}
func (deadlineInOutage) Is(target error) bool { return target == ErrNotServing }
func (deadlineInOutage) Unwrap() error        { return context.DeadlineExceeded }

// interrupted returns the error for a request that was submitted and then abandoned.
func interrupted(request *message, cause error) error {
	switch request.kind {
	case kindPut, kindDelete, kindIncr, kindExpire, kindTxn, kindRenew, kindRevoke, kindClose:
		return interruptedUpdate{cause}
	}
	return cause
}

func (response *message) outcome(request *message) error {
	switch {
	case response.code == C.CAIRN_OK:
		return nil
	case response.code == statusClosed:
		return interrupted(request, ErrClosed)
	case response.code == C.CAIRN_NOT_FOUND && (request.lease != 0 || request.kind == kindTxn):
		return ErrLeaseEnded
	case len(response.value) != 0:
		return localError{statusErrors[response.code], string(response.value)}
	case statusErrors[response.code] != nil:
		return statusErrors[response.code]
	}
	return fmt.Errorf("cairn: libcairn returned the status %d", response.code)
}
