// SPDX-License-Identifier: Apache-2.0

// The etcd counterpart of txn_load.c, with the same arguments, workloads and output.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"go.etcd.io/etcd/clientv3"
)

const keys, watchesPerClient = 10000, 250

var (
	ctx        = context.Background()
	value      = strings.Repeat("v", 64)
	begin, end int64
	lock       sync.Mutex
	times      []int64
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
	begin = clock() + int64(number(4)*1e9)
	end = begin + int64(number(5)*1e9)
}

func record(sent int64) {
	if now := clock(); now >= begin && now < end {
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
			for sent := clock(); sent < end; sent = clock() {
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
	for start(); clock() < end; time.Sleep(2 * time.Millisecond) {
		waiting.Add(count)
		check(writer.Put(ctx, "watched", fmt.Sprintf("%064d", clock())))
		waiting.Wait()
	}
}

func main() {
	if len(os.Args) != 6 {
		check(nil, fmt.Errorf("usage: etcd_txn_load ENDPOINT txn|hot|watch COUNT WARMUP SECS"))
	}
	if os.Args[2] == "watch" {
		watches(int(number(3)))
	} else {
		transactions(int(number(3)), os.Args[2] == "hot")
	}
	if len(times) == 0 {
		check(nil, fmt.Errorf("no request completed in time"))
	}
	sort.Slice(times, func(a, b int) bool { return times[a] < times[b] })
	us := func(part float64) float64 { return float64(times[int(part*float64(len(times)-1))]) / 1e3 }
	fmt.Printf("{\"requests\": %d, \"p50_us\": %.2f, \"p99_us\": %.2f, \"begin_ns\": %d, \"end_ns\": %d}\n",
		len(times), us(0.5), us(0.99), begin, end)
}
