// SPDX-License-Identifier: Apache-2.0

// The cases that ../bindings.py runs against an installed Go package and a lab.
package cases

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cairn"
)

const (
	wait = time.Minute
	long = 1000 * time.Second
)

var (
	ctx   = context.Background()
	large = make([]byte, 1<<20)
)

func init() { rand.New(rand.NewSource(1)).Read(large) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errOf[T any](_ T, err error) error { return err }

func is(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("the error is %v, want %v", err, target)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %.200s, want %.200s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func receive[T any](channel <-chan T) T {
	select {
	case item := <-channel:
		return item
	case <-time.After(wait):
		panic("nothing arrived")
	}
}

func connect(t *testing.T, options cairn.Options) *cairn.Client {
	c := must(cairn.Connect(options))
	t.Cleanup(func() { c.Close() })
	return c
}

func start(t *testing.T) (*cairn.Client, string) {
	return connect(t, cairn.Options{Timeout: wait}), t.Name()
}

func after(t *testing.T, timeout time.Duration) context.Context {
	limited, cancel := context.WithTimeout(ctx, timeout)
	t.Cleanup(cancel)
	return limited
}

func parallel(count int, run func(int)) {
	var group sync.WaitGroup
	for i := 0; i < count; i++ {
		group.Add(1)
		go func(i int) {
			defer group.Done()
			run(i)
		}(i)
	}
	group.Wait()
}

func TestKeys(t *testing.T) {
	c, k := start(t)
	is(t, errOf(c.Get(ctx, k)), cairn.ErrNotFound)
	first := must(c.Put(ctx, k, nil))
	second := must(c.Put(ctx, k, []byte{0, 255}))
	equal(t, must(c.Get(ctx, k)), cairn.Entry{Key: k, Value: []byte{0, 255}, Version: second})
	equal(t, first.Compare(second) < 0, true)
	equal(t, must(cairn.ParseVersion(second.String())), second)
	is(t, errOf(c.Incr(ctx, k, 1)), cairn.ErrNotANumber)
	is(t, c.Delete(ctx, k), nil)
	is(t, c.Delete(ctx, k), cairn.ErrNotFound)
	is(t, c.Expire(ctx, k, long), cairn.ErrNotFound)
	equal(t, must(c.Incr(ctx, k, -2)), -2)
	is(t, errOf(c.Incr(ctx, k, math.MinInt64)), cairn.ErrOverflow)
	must(c.Put(ctx, k, nil, cairn.WithTTL(long)))
	equal(t, must(c.TTL(ctx, k)).Round(long), long)
	is(t, c.Expire(ctx, k, 2*long), nil)
	equal(t, must(c.Get(ctx, k)).TTL.Round(long), 2*long)
	is(t, c.Persist(ctx, k), nil)
	equal(t, must(c.TTL(ctx, k)), 0)
}

func TestConditionsWithAnySize(t *testing.T) {
	c, k := start(t)
	old := []byte{}
	first := must(c.CompareAndSet(ctx, k, cairn.Version{}, old))
	is(t, errOf(c.CompareAndSet(ctx, k, cairn.Version{}, old)), cairn.ErrConflict)
	for _, size := range []int{500, 501, 848, 849, 830, 1 << 20, 20000} {
		is(t, errOf(c.CompareValueAndSet(ctx, k, large[1:size], nil)), cairn.ErrConflict)
		must(c.CompareValueAndSet(ctx, k, old, large[:size]))
		old = must(c.Get(ctx, k)).Value
		equal(t, bytes.Equal(old, large[:size]), true)
	}
	is(t, c.CompareAndDelete(ctx, k, first), cairn.ErrConflict)
	is(t, c.CompareValueAndDelete(ctx, k, large[1:20001]), cairn.ErrConflict)
	is(t, c.CompareValueAndDelete(ctx, k, old), nil)
	is(t, c.CompareAndDelete(ctx, k, must(c.Put(ctx, k, large))), nil)
}

func TestTransactions(t *testing.T) {
	c, k := start(t)
	a, b := k+"a", k+"b"
	version := must(c.Put(ctx, a, []byte("40")))
	txn := cairn.Txn{
		If: []cairn.Comparison{cairn.IfNumber(a, cairn.GreaterEqual, 30), cairn.IfExists(a), cairn.IfAbsent(b),
			cairn.IfVersion(a, cairn.Equal, version), cairn.IfValue(a, cairn.Less, []byte("5"))},
		Then: []cairn.Op{cairn.OpIncr(a, -30), cairn.OpIncr(b, 30)},
		Else: []cairn.Op{cairn.OpDelete(b), cairn.OpGet(b), cairn.OpPut(b, large), cairn.OpExpire(a, long)},
	}
	r := must(c.Txn(ctx, txn))
	equal(t, fmt.Sprint(r.Succeeded, r.Results[0].Number, r.Results[1].Number), "true 10 30")
	r = must(c.Txn(ctx, txn))
	equal(t, fmt.Sprint(r.Succeeded, len(r.Results), r.Results[0].Found, r.Results[1].Found), "false 4 true false")
	many := must(c.GetMany(ctx, a, k, b))
	equal(t, many[0].TTL.Round(long), long)
	equal(t, !many[1].Found && bytes.Equal(many[2].Value, large), true)
}

func TestScans(t *testing.T) {
	c, k := start(t)
	want, got := map[string][]byte{}, map[string][]byte{}
	for i := 0; i < 60; i++ {
		want[fmt.Sprint(k, i)] = large[:i*i*i/2]
		must(c.Put(ctx, fmt.Sprint(k, i), large[:i*i*i/2]))
	}
	is(t, c.Scan(ctx, k, func(e cairn.Entry) error { got[e.Key] = e.Value; return nil }), nil)
	equal(t, got, want)
	equal(t, must(c.Count(ctx, k)), 60)
	stop := errors.New("stop")
	is(t, c.Scan(ctx, k, func(e cairn.Entry) error { equal(t, len(e.Value), 0); return stop }, cairn.KeysOnly), stop)
}

func TestRanges(t *testing.T) {
	c, k := start(t)
	for _, letter := range "fbdaec" {
		must(c.Put(ctx, k+string(letter), []byte{byte(letter)}))
	}
	for want, r := range map[string]cairn.Range{
		"abcdef": {Prefix: k},
		"cd":     {Prefix: k, After: k + "b", Limit: 2},
		"dcb":    {Start: k + "b", Before: k + "e", Reverse: true},
	} {
		got := ""
		is(t, c.Range(ctx, r, func(e cairn.Entry) error { got += string(e.Value); return nil }), nil)
		equal(t, got, want)
	}
	is(t, c.Range(ctx, cairn.Range{Prefix: k, After: "!"}, nil), cairn.ErrBadRequest)
	is(t, c.Range(ctx, cairn.Range{Limit: -1}, nil), cairn.ErrBadRequest)
}

func TestWatches(t *testing.T) {
	c, k := start(t)
	version := must(c.Put(ctx, k+"/key", large))
	limited, cancel := context.WithCancel(ctx)
	w := must(c.WatchPrefix(limited, k))
	equal(t, receive(w.C), cairn.Event{Type: cairn.EventPut, Key: k + "/key", Value: large, Version: version})
	equal(t, receive(w.C).Type, cairn.EventSynced)
	is(t, c.Delete(ctx, k+"/key"), nil)
	w.Sync()
	equal(t, fmt.Sprint(receive(w.C).Type, receive(w.C).Type), "delete synced")
	is(t, w.Err(), nil)
	cancel()
	receive(w.C)
	is(t, w.Err(), context.Canceled)
	w = must(c.Watch(ctx, k))
	c.Close()
	for range w.C {
	}
	is(t, w.Err(), cairn.ErrClosed)
}

func TestLeases(t *testing.T) {
	c, k := start(t)
	id := must(c.GrantLease(ctx, long))
	must(c.Put(ctx, k, large[:5000], cairn.WithLease(id)))
	is(t, errOf(c.CompareAndSet(ctx, k, cairn.Version{}, nil, cairn.WithLease(id))), cairn.ErrConflict)
	is(t, c.RenewLease(ctx, id), nil)
	info := must(c.InspectLease(ctx, id))
	equal(t, fmt.Sprint(info.TTL, info.Keys), fmt.Sprint(long, []string{k}))
	equal(t, must(c.ListLeases(ctx)), []cairn.LeaseID{id})
	is(t, c.RevokeLease(ctx, id), nil)
	is(t, errOf(c.Get(ctx, k)), cairn.ErrNotFound)
	is(t, c.RenewLease(ctx, id), cairn.ErrLeaseEnded)
	is(t, errOf(c.Txn(ctx, cairn.Txn{Then: []cairn.Op{cairn.OpPut(k, nil, cairn.WithLease(id))}})), cairn.ErrLeaseEnded)

	lease := must(c.NewLease(ctx, 2*time.Second))
	must(c.Put(ctx, k, nil, cairn.WithLease(lease.ID())))
	select {
	case <-lease.Ended():
		t.Fatal("the lease was not renewed")
	case <-lease.Lapsed():
		t.Fatal("the lease has lapsed")
	case <-time.After(5 * time.Second):
	}
	must(c.Get(ctx, k))
	is(t, lease.Revoke(ctx), nil)
	receive(lease.Ended())
	is(t, errOf(c.Get(ctx, k)), cairn.ErrNotFound)
}

func TestElections(t *testing.T) {
	c, k := start(t)
	other, _ := start(t)
	leaders := must(c.Observe(ctx, k))
	equal(t, receive(leaders.C).Token, 0)
	is(t, errOf(c.Leader(ctx, k)), cairn.ErrNotFound)
	first := must(c.Elect(ctx, k, []byte("one"), long))
	leader := receive(leaders.C)
	equal(t, fmt.Sprint(string(leader.Value), leader.Token, first.Held()), fmt.Sprint("one", first.Token(), true))
	equal(t, must(other.Leader(ctx, k)), leader)
	is(t, errOf(other.TryLock(ctx, k, long)), cairn.ErrLocked)
	is(t, errOf(other.Lock(after(t, 50*time.Millisecond), k, long)), context.DeadlineExceeded)
	is(t, first.Unlock(after(t, 0)), cairn.ErrUnknownOutcome) // releases it nevertheless
	receive(first.Context().Done())
	second := must(other.Lock(after(t, wait), k, long))
	equal(t, !first.Held() && second.Token() > first.Token(), true)
	other.Close()
	receive(second.Lost())
	is(t, must(c.Lock(after(t, wait), k, long)).Unlock(ctx), nil)
}

func TestConcurrentUse(t *testing.T) {
	c, k := start(t)
	var seen sync.Map
	parallel(2000, func(int) {
		if _, repeated := seen.LoadOrStore(must(c.Incr(ctx, k, 1)), true); repeated {
			t.Error("two increments returned the same sum")
		}
	})
	parallel(16, func(i int) {
		// Some of these are cancelled just as the lock is granted.
		if lock, err := c.Lock(after(t, time.Duration(i)*time.Millisecond), k, long); err == nil {
			lock.Unlock(ctx)
		}
		defer must(c.Lock(after(t, wait), k, long)).Unlock(ctx)
		must(c.Put(ctx, k, append(must(c.Get(ctx, k)).Value, '+')))
	})
	equal(t, string(must(c.Get(ctx, k)).Value), "2000++++++++++++++++")
	parallel(64, func(i int) {
		var err error
		for n := 0; err == nil; n++ {
			if _, err = c.Get(ctx, k); i%8 == 0 && n == 20 {
				c.Close()
			}
		}
		if !errors.Is(err, cairn.ErrClosed) {
			t.Error(err)
		}
	})
}

func TestBadInput(t *testing.T) {
	c, k := start(t)
	is(t, errOf(c.Get(ctx, "")), cairn.ErrBadRequest)
	is(t, errOf(c.Get(ctx, string(large[:513]))), cairn.ErrTooLarge)
	is(t, errOf(c.Put(ctx, k, make([]byte, 1<<20+1))), cairn.ErrTooLarge)
	is(t, errOf(c.Put(ctx, k, nil, cairn.WithTTL(0))), cairn.ErrBadRequest)
	is(t, errOf(c.Put(ctx, k, nil, cairn.WithLease(0))), cairn.ErrBadRequest)
	is(t, errOf(c.Lock(ctx, k, time.Millisecond)), cairn.ErrBadRequest)
	is(t, errOf(c.Watch(ctx, "")), cairn.ErrBadRequest)
	is(t, errOf(c.Txn(ctx, cairn.Txn{Then: []cairn.Op{{}}})), cairn.ErrBadRequest)
	is(t, errOf(cairn.ParseVersion("1.2")), cairn.ErrBadRequest)
	equal(t, errOf(c.Put(after(t, 0), k, nil)), context.DeadlineExceeded) // it was never sent
	equal(t, errOf(cairn.Connect(cairn.Options{Endpoints: "no-port"})) != nil, true)
	reader := connect(t, cairn.Options{Credential: os.Getenv("TEST_CREDENTIAL")})
	is(t, errOf(reader.Get(ctx, "public/missing")), cairn.ErrNotFound)
	is(t, errOf(reader.Put(ctx, "public/key", nil)), cairn.ErrDenied)
}

func signalNodes(signal syscall.Signal) {
	var status struct {
		Processes []struct {
			Program string
			PID     int
		}
	}
	must(0, json.Unmarshal(must(exec.Command("cairnctl", "lab", "status", "-o", "json").Output()), &status))
	for _, p := range status.Processes {
		if p.PID > 0 && (p.Program == "cairnd" || p.Program == "cairn-dataplane") {
			must(0, syscall.Kill(p.PID, signal))
		}
	}
}

func TestOutage(t *testing.T) {
	c, k := start(t)
	closing, _ := start(t)
	hasty := connect(t, cairn.Options{Timeout: time.Second})
	must(hasty.Put(ctx, k, nil))
	lock := must(c.Lock(ctx, k, 2*time.Second))
	lease := must(c.NewLease(ctx, 2*time.Second))
	lapsed := lease.Lapsed()
	signalNodes(syscall.SIGSTOP)
	func() {
		defer signalNodes(syscall.SIGCONT)
		is(t, errOf(hasty.Put(ctx, k, nil)), cairn.ErrUnknownOutcome)
		is(t, errOf(hasty.Get(ctx, k)), cairn.ErrNotServing)
		is(t, errOf(hasty.TryLock(ctx, k, long)), cairn.ErrNotServing)
		outage := errOf(hasty.Lock(after(t, 1500*time.Millisecond), k, long))
		is(t, outage, cairn.ErrNotServing)
		is(t, outage, context.DeadlineExceeded)
		equal(t, errOf(c.Get(after(t, 100*time.Millisecond), k)), context.DeadlineExceeded)
		err := errOf(c.Put(after(t, 100*time.Millisecond), k, nil))
		is(t, err, cairn.ErrUnknownOutcome)
		is(t, err, context.DeadlineExceeded)
		cancelled, cancel := context.WithCancel(ctx)
		time.AfterFunc(time.Second, cancel)
		err = errOf(c.Incr(cancelled, k, 1))
		is(t, err, cairn.ErrUnknownOutcome)
		is(t, err, context.Canceled)
		time.AfterFunc(time.Second, func() { closing.Close() })
		err = closing.Delete(ctx, k)
		is(t, err, cairn.ErrUnknownOutcome)
		is(t, err, cairn.ErrClosed)
		receive(lock.Lost())
		equal(t, lock.Held(), false)
		receive(lapsed)
		equal(t, lease.Remaining(), time.Duration(0))
	}()
	lock.Unlock(ctx)
	equal(t, must(c.Lock(after(t, wait), k, long)).Token() > lock.Token(), true)
}

func TestThreadsAndDescriptorsAreFixed(t *testing.T) {
	count := func(kind string) int { return len(must(os.ReadDir("/proc/self/" + kind))) }
	c, k := start(t)
	must(c.Lock(ctx, k, long))
	threads, descriptors := count("task"), count("fd")
	parallel(400, func(i int) {
		must(c.NewLease(ctx, long))
		if i%4 == 0 {
			must(c.Lock(ctx, fmt.Sprint(k, i), long))
			is(t, errOf(c.Lock(after(t, 10*time.Millisecond), k, long)), context.DeadlineExceeded)
		}
	})
	// The runtime starts threads on demand, and handles attach to shared memory.
	if count("task") > threads+runtime.GOMAXPROCS(0)+8 || count("fd") > descriptors+12 {
		t.Fatalf("%d threads and %d descriptors, after %d and %d", count("task"), count("fd"), threads, descriptors)
	}
}

func TestErrorsNameLocalLimits(t *testing.T) {
	c, _ := start(t)
	var limit syscall.Rlimit
	is(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit), nil)
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	is(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 3, Max: limit.Max}), nil)
	_, err := c.NewLease(ctx, long)
	is(t, err, cairn.ErrBusy)
	equal(t, strings.Contains(err.Error(), "limit of 3 open files"), true)
}
