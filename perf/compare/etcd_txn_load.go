// SPDX-License-Identifier: Apache-2.0

// The etcd counterpart of perf/paced/drive_service.c, with the same workloads and output.
// The lock workloads use the client library's Mutex or, with the suffix -service, the server's lock
// service, which needs fewer round trips.
package main

import (
	"context"
	"fmt"
	"math"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/etcdserver/api/v3lock/v3lockpb"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

const keys, watchesPerClient = 10000, 250
const leaseSecs, grantsInFlight = 3, 64

var (
	ctx        = context.Background()
	value      = strings.Repeat("v", 64)
	begin, end atomic.Int64
	acquired   atomic.Int64
	lock       sync.Mutex
	times      []int64
	expired    int64
)

func clock() int64 {
	var t syscall.Timespec
	const clockMonotonicRaw = 4
	syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockMonotonicRaw, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}

func check(_ interface{}, err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func number(index int) float64 {
	n, err := strconv.ParseFloat(os.Args[index], 64)
	check(n, err)
	return n
}

func connect() *clientv3.Client {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:2], DialTimeout: 5 * time.Second})
	check(etcd, err)
	return etcd
}

func start() {
	begin.Store(clock() + int64(number(4)*1e9))
	end.Store(begin.Load() + int64(number(5)*1e9))
}

func record(sent int64) {
	if now := clock(); now >= begin.Load() && now < end.Load() {
		lock.Lock()
		times = append(times, now-sent)
		lock.Unlock()
	}
}

func key(n int) string { return fmt.Sprintf("key:%08d", n) }

func transactions(clients int, hot bool) {
	var running sync.WaitGroup
	etcd := connect()
	for first := 0; first < keys; first += 100 {
		var puts []clientv3.Op
		for n := first; n < first+100; n++ {
			puts = append(puts, clientv3.OpPut(key(n), value))
		}
		check(etcd.Txn(ctx).Then(puts...).Commit())
	}
	start()
	running.Add(clients)
	for i := 0; i < clients; i++ {
		go func() {
			defer running.Done()
			for sent := clock(); sent < end.Load(); sent = clock() {
				a, b := key(rand.Intn(keys/2)), key(keys/2+rand.Intn(keys/2))
				if hot {
					a = key(0)
				}
				result, err := etcd.Txn(ctx).
					If(clientv3.Compare(clientv3.Value(a), "=", value),
						clientv3.Compare(clientv3.Value(b), "=", value)).
					Then(clientv3.OpPut(a, value), clientv3.OpPut(b, value)).Commit()
				if err == nil && !result.Succeeded {
					err = fmt.Errorf("a comparison failed")
				}
				check(result, err)
				record(sent)
			}
		}()
	}
	running.Wait()
}

func watches(count int) {
	var waiting sync.WaitGroup
	var etcd *clientv3.Client
	for i := 0; i < count; i++ {
		if i%watchesPerClient == 0 {
			etcd = connect()
		}
		responses := etcd.Watch(ctx, "watched", clientv3.WithCreatedNotify())
		<-responses
		go func() {
			for response := range responses {
				for _, event := range response.Events {
					sent, err := strconv.ParseInt(string(event.Kv.Value), 10, 64)
					check(sent, err)
					record(sent)
					waiting.Done()
				}
			}
		}()
	}
	writer := connect()
	for start(); clock() < end.Load(); time.Sleep(2 * time.Millisecond) {
		waiting.Add(count)
		check(writer.Put(ctx, "watched", fmt.Sprintf("%064d", clock())))
		waiting.Wait()
	}
}

type locker interface {
	Lock(context.Context) error
	Unlock(context.Context) error
}

type serviceLock struct {
	service v3lockpb.LockClient
	request v3lockpb.LockRequest
	key     []byte
}

func (l *serviceLock) Lock(ctx context.Context) error {
	response, err := l.service.Lock(ctx, &l.request)
	l.key = response.GetKey()
	return err
}

func (l *serviceLock) Unlock(ctx context.Context) error {
	_, err := l.service.Unlock(ctx, &v3lockpb.UnlockRequest{Key: l.key})
	return err
}

func newSession() *concurrency.Session {
	session, err := concurrency.NewSession(connect(), concurrency.WithTTL(10))
	check(session, err)
	return session
}

func newLocker(session *concurrency.Session, name string) locker {
	if !strings.HasSuffix(os.Args[2], "-service") {
		return concurrency.NewMutex(session, name)
	}
	return &serviceLock{service: v3lockpb.NewLockClient(session.Client().ActiveConnection()),
		request: v3lockpb.LockRequest{Name: []byte(name), Lease: int64(session.Lease())}}
}

func acquire(mutex locker, count int) {
	check(nil, mutex.Lock(ctx))
	if acquired.Add(1) == int64(count) {
		start()
	}
}

func differentLocks(count int) {
	var running sync.WaitGroup
	session := newSession()
	defer session.Close()
	running.Add(count)
	for i := 0; i < count; i++ {
		go func(mutex locker) {
			defer running.Done()
			for sent := clock(); sent < end.Load(); sent = clock() {
				acquire(mutex, count)
				check(nil, mutex.Unlock(ctx))
				record(sent)
			}
		}(newLocker(session, fmt.Sprintf("locks/%08d", i)))
	}
	running.Wait()
}

func handovers(contenders int) {
	var running sync.WaitGroup
	var holders int32
	var previous atomic.Value
	mutexes := make([]locker, contenders)
	for i := range mutexes {
		session := newSession()
		defer session.Close()
		mutexes[i] = newLocker(session, "lock")
	}
	running.Add(contenders)
	for _, mutex := range mutexes {
		go func(mutex locker) {
			defer running.Done()
			for sent := clock(); sent < end.Load(); sent = clock() {
				acquire(mutex, contenders)
				if atomic.AddInt32(&holders, 1) != 1 {
					check(nil, fmt.Errorf("two clients hold the lock"))
				}
				if previous.Swap(mutex) != mutex {
					record(sent)
				}
				atomic.AddInt32(&holders, -1)
				check(nil, mutex.Unlock(ctx))
			}
		}(mutex)
	}
	running.Wait()
}

// Renews each granted lease once a second, evenly spaced, on one stream.
func renew(etcd *clientv3.Client, ids []int64) {
	stream, err := pb.NewLeaseClient(etcd.ActiveConnection()).LeaseKeepAlive(ctx)
	check(stream, err)
	sent := make(chan int64, len(ids))
	go func() {
		for at := range sent {
			response, err := stream.Recv()
			check(response, err)
			if response.TTL > 0 {
				record(at)
			}
		}
	}()
	for n, first := 0, clock(); ; n++ {
		time.Sleep(time.Duration(first + int64(n)*1e9/int64(len(ids)) - clock()))
		if id := atomic.LoadInt64(&ids[n%len(ids)]); id != 0 {
			sent <- clock()
			check(nil, stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
		}
	}
}

func renewals(count int) {
	var granting sync.WaitGroup
	etcd, ids := connect(), make([]int64, count)
	go renew(etcd, ids)
	granting.Add(grantsInFlight)
	for first := 0; first < grantsInFlight; first++ {
		go func(n int) {
			defer granting.Done()
			for ; n < count; n += grantsInFlight {
				lease, err := etcd.Grant(ctx, leaseSecs)
				check(lease, err)
				atomic.StoreInt64(&ids[n], int64(lease.ID))
				check(etcd.Put(ctx, "leased/"+key(n), value, clientv3.WithLease(lease.ID)))
			}
		}(first)
	}
	granting.Wait()
	start()
	time.Sleep(time.Duration(end.Load() - clock()))
	found, err := etcd.Get(ctx, "leased/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	check(found, err)
	expired = int64(count) - found.Count
}

func main() {
	if len(os.Args) != 6 {
		check(nil, fmt.Errorf("usage: etcd_txn_load ENDPOINT txn|hot|watch|lock|locks|renew COUNT WARMUP SECS"))
	}
	begin.Store(math.MaxInt64)
	end.Store(math.MaxInt64)
	switch count := int(number(3)); strings.TrimSuffix(os.Args[2], "-service") {
	case "watch":
		watches(count)
	case "lock":
		handovers(count)
	case "locks":
		differentLocks(count)
	case "renew":
		renewals(count)
	default:
		transactions(count, os.Args[2] == "hot")
	}
	lock.Lock()
	if len(times) == 0 {
		check(nil, fmt.Errorf("no request completed in time"))
	}
	sort.Slice(times, func(a, b int) bool { return times[a] < times[b] })
	us := func(part float64) float64 { return float64(times[int(part*float64(len(times)-1))]) / 1e3 }
	fmt.Printf("{\"requests\": %d, \"p50_us\": %.2f, \"p99_us\": %.2f, \"begin_ns\": %d, \"end_ns\": %d",
		len(times), us(0.5), us(0.99), begin.Load(), end.Load())
	fmt.Printf(", \"expired\": %d}\n", expired)
}
