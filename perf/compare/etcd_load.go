// SPDX-License-Identifier: Apache-2.0

// Closed-loop load on one etcd member, with one goroutine per request in flight on a shared
// connection. Prints the same JSON object as the C load generators (outcome.h).
package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand"
	"os"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"go.etcd.io/etcd/clientv3"
)

const keys = 10000

func clock() int64 {
	var t syscall.Timespec
	const clockMonotonicRaw = 4
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockMonotonicRaw, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// all runs one function for each client, and waits for them.
func all(clients int, work func(client int)) {
	var running sync.WaitGroup
	for i := 0; i < clients; i++ {
		running.Add(1)
		go func(i int) {
			defer running.Done()
			work(i)
		}(i)
	}
	running.Wait()
}

func main() {
	endpoint := flag.String("endpoint", "", "")
	puts := flag.Int("puts", 100, "percentage of writes; the rest are linearizable reads")
	skew := flag.Float64("zipf", 0, "key popularity; 0 is uniform")
	clients := flag.Int("inflight", 1, "")
	size := flag.Int("value", 64, "")
	warmup := flag.Float64("warmup", 1, "")
	secs := flag.Float64("secs", 2, "")
	flag.Parse()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}, DialTimeout: 5 * time.Second})
	check(err)
	ctx, value := context.Background(), strings.Repeat("v", *size)
	key := func(n int) string { return fmt.Sprintf("key:%08d", n) }
	cumulative, total := make([]float64, keys), 0.0
	for n := range cumulative {
		total += math.Pow(float64(n+1), -*skew)
		cumulative[n] = total
	}
	if *puts < 100 {
		all(*clients, func(client int) {
			for n := client; n < keys; n += *clients {
				_, err := etcd.Put(ctx, key(n), value)
				check(err)
			}
		})
	}
	begin := clock() + int64(*warmup*1e9)
	end := begin + int64(*secs*1e9)
	times := make([][]int64, *clients)
	all(*clients, func(client int) {
		chance := rand.New(rand.NewSource(int64(client)))
		for {
			var err error
			name := key(sort.SearchFloat64s(cumulative, chance.Float64()*total))
			sent := clock()
			if chance.Intn(100) >= *puts {
				_, err = etcd.Get(ctx, name)
			} else {
				_, err = etcd.Put(ctx, name, value)
			}
			check(err)
			now := clock()
			if now >= end {
				return
			}
			if now >= begin {
				times[client] = append(times[client], now-sent)
			}
		}
	})
	var every []int64
	for _, t := range times {
		every = append(every, t...)
	}
	if len(every) == 0 {
		check(fmt.Errorf("no request was answered in time"))
	}
	sort.Slice(every, func(a, b int) bool { return every[a] < every[b] })
	us := func(part float64) float64 { return float64(every[int(part*float64(len(every)-1))]) / 1e3 }
	fmt.Printf("{\"requests\": %d, \"p50_us\": %.2f, \"p99_us\": %.2f, \"begin_ns\": %d, \"end_ns\": %d}\n",
		len(every), us(0.5), us(0.99), begin, end)
}
