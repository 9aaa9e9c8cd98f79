// SPDX-License-Identifier: Apache-2.0

// Package cairn is a client for Cairn, a replicated, durable key-value store. It uses libcairn
// through cgo.
//
//	client, err := cairn.Connect(cairn.Options{Endpoints: "10.77.0.1:7400"})
//	...
//	defer client.Close()
//	version, err := client.Put(ctx, "greeting", []byte("hello"))
//
// All types are safe for concurrent use. A call that fails has changed nothing, unless its error
// matches ErrUnknownOutcome.
package cairn

/*
#cgo pkg-config: cairn
#include <cairn_bridge.h>
#include <fcntl.h>
#include <stdlib.h>

static int duplicate(int fd)
{
	return fcntl(fd, F_DUPFD_CLOEXEC, 0);
}
*/
import "C"

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const (
	defaultTimeout = 5 * time.Second
	batchBytes     = 1 << 17
	// libcairn gives up this long after a context's deadline, so that the context ends first.
	deadlineSlack = 20 * time.Millisecond
)

// Options configures a Client. The zero value selects the defaults of cairnctl.
type Options struct {
	// Endpoints is a comma-separated list of addresses such as "10.77.0.1:7400". The default is
	// CAIRN_ENDPOINTS, or else the output of "cairnctl kv endpoints".
	Endpoints string
	// Credential is the path of a credential file. The default is CAIRN_KEY.
	Credential string
	// Timeout limits each request, even if its context allows more. The default is 5 seconds.
	// It does not limit waiting for a lock or an event.
	Timeout time.Duration
}

// A Client communicates with one cluster, and fails over between its nodes.
type Client struct {
	timeout time.Duration
	lastTag atomic.Uint64
	ready   *os.File      // readable while responses wait to be collected
	closing chan struct{} // closed when no further response will be delivered
	once    sync.Once

	// Goroutines wait here, because each one that waited in C would occupy a thread.
	bridgeMutex sync.Mutex
	bridge      *C.struct_cairn_bridge // nil once the client is closed

	callsMutex sync.Mutex
	calls      map[uint64]chan message // nil once the client is closed
}

// Connect creates a client. It does not contact the cluster, so it succeeds during an outage.
func Connect(options Options) (*Client, error) {
	if options.Timeout < 0 {
		return nil, fmt.Errorf("%w: Timeout %v is negative", ErrBadRequest, options.Timeout)
	}
	if options.Timeout == 0 {
		options.Timeout = defaultTimeout
	}
	bridge, err := openBridge(options)
	if err != nil {
		return nil, err
	}
	fd, err := C.duplicate(C.cairn_bridge_fd(bridge))
	if fd < 0 {
		C.cairn_bridge_close(bridge)
		return nil, fmt.Errorf("cairn: cannot create a client: %w; raise the limit (ulimit -n, LimitNOFILE)", err)
	}
	c := &Client{
		timeout: options.Timeout,
		ready:   os.NewFile(uintptr(fd), "cairn"),
		closing: make(chan struct{}),
		bridge:  bridge,
		calls:   map[uint64]chan message{},
	}
	go c.deliver(bridge)
	return c, nil
}

func defaultEndpoints() (endpoints, localCredential string, err error) {
	if endpoints = os.Getenv("CAIRN_ENDPOINTS"); endpoints != "" {
		return endpoints, "", nil
	}
	var found struct {
		Endpoints       string `json:"endpoints"`
		LocalCredential string `json:"local_credential"`
	}
	var exit *exec.ExitError
	output, err := exec.Command("cairnctl", "kv", "endpoints", "-o", "json").Output()
	if err == nil {
		err = json.Unmarshal(output, &found)
	} else if errors.As(err, &exit) {
		err = fmt.Errorf("cairnctl reports:\n%s", bytes.TrimSpace(exit.Stderr))
	}
	if err != nil {
		err = fmt.Errorf("cairn: no endpoints: set Options.Endpoints or CAIRN_ENDPOINTS; %w", err)
	}
	return found.Endpoints, found.LocalCredential, err
}

func openBridge(options Options) (bridge *C.struct_cairn_bridge, err error) {
	local := ""
	if options.Endpoints == "" {
		if options.Endpoints, local, err = defaultEndpoints(); err != nil {
			return nil, err
		}
	}
	o := C.struct_cairn_bridge_options{
		endpoints:        C.CString(options.Endpoints),
		credential:       C.CString(options.Credential),
		local_credential: C.CString(local),
		timeout_ns:       C.uint64_t(options.Timeout),
		error:            (*C.char)(C.malloc(C.CAIRN_ERROR_BYTES)),
	}
	for _, text := range []*C.char{o.endpoints, o.credential, o.local_credential, o.error} {
		defer C.free(unsafe.Pointer(text))
	}
	if C.cairn_bridge_open(&o, &bridge) != 0 {
		return nil, errors.New("cairn: " + C.GoString(o.error))
	}
	return bridge, nil
}

// Close ends the client's watches, and releases its locks and automatic leases. Updates in flight
// fail with ErrUnknownOutcome, and other calls with ErrClosed. Close always returns nil.
func (c *Client) Close() error {
	c.once.Do(func() {
		c.bridgeMutex.Lock()
		bridge := c.bridge
		c.bridge = nil
		c.bridgeMutex.Unlock()
		c.ready.Close()
		<-c.closing
		C.cairn_bridge_close(bridge)
	})
	return nil
}

// deliver passes the responses to their callers, a batch at a time, until the client is closed.
func (c *Client) deliver(bridge *C.struct_cairn_bridge) {
	buffer := make([]byte, batchBytes)
	collect := func(into []byte) int {
		return int(C.cairn_bridge_collect(bridge, unsafe.Pointer(&into[0]), C.size_t(len(into))))
	}
	if raw, err := c.ready.SyscallConn(); err == nil {
		// Read waits for the descriptor and repeats the function until the file is closed.
		_ = raw.Read(func(uintptr) bool {
			for size := collect(buffer); size != 0; size = collect(buffer) {
				batch := buffer
				if size > len(batch) {
					batch = make([]byte, size)
					collect(batch)
				}
				c.dispatch(batch[:size])
			}
			return false
		})
	}
	c.callsMutex.Lock()
	for _, call := range c.calls {
		call <- message{code: statusClosed}
	}
	c.calls = nil
	c.callsMutex.Unlock()
	close(c.closing)
}

func (c *Client) dispatch(batch []byte) {
	c.callsMutex.Lock()
	defer c.callsMutex.Unlock()
	for len(batch) != 0 {
		var response message
		response, batch = decode(batch)
		if call := c.calls[response.tag]; call != nil {
			delete(c.calls, response.tag)
			call <- response
		}
	}
}

func (c *Client) submit(request *message) error {
	data, err := request.encode()
	if err != nil {
		return err
	}
	c.bridgeMutex.Lock()
	defer c.bridgeMutex.Unlock()
	if c.bridge == nil {
		return ErrClosed
	}
	if status := C.cairn_bridge_submit(c.bridge, unsafe.Pointer(&data[0]), C.size_t(len(data))); status != 0 {
		return fmt.Errorf("cairn: %w", syscall.Errno(-status))
	}
	return nil
}

func (c *Client) heldFor(stream uint64) time.Duration {
	c.bridgeMutex.Lock()
	defer c.bridgeMutex.Unlock()
	return time.Duration(C.cairn_bridge_held_ns(c.bridge, C.uint64_t(stream)))
}

var idleCalls = sync.Pool{New: func() any { return make(chan message, 1) }}

// call submits a request and waits for its response. A status other than OK is an error.
func (c *Client) call(ctx context.Context, request message) (message, error) {
	if err := ctx.Err(); err != nil {
		return message{}, err
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < c.timeout {
		request.timeout = time.Until(deadline) + deadlineSlack
	}
	if request.tag == 0 {
		request.tag = c.lastTag.Add(1)
	}
	call := idleCalls.Get().(chan message)
	c.callsMutex.Lock()
	if c.calls == nil {
		c.callsMutex.Unlock()
		return message{}, ErrClosed
	}
	c.calls[request.tag] = call
	c.callsMutex.Unlock()

	err := c.submit(&request)
	if err == nil {
		select {
		case response := <-call:
			idleCalls.Put(call)
			return response, response.outcome(&request)
		case <-ctx.Done():
			err = interrupted(&request, ctx.Err())
		}
	}
	c.callsMutex.Lock()
	delete(c.calls, request.tag)
	c.callsMutex.Unlock()
	return message{}, err
}
