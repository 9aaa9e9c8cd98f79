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

const group = 100 // keys under each prefix of the range loads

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

// The keys and loads of -ranges mirror perf/paced/drive_ranges.c.
func scrambled(table string, n int) string {
	return fmt.Sprintf("%s%016x", table, uint64(n)*0x9e3779b97f4a7c15)
}

var record = strings.Repeat("v", 1024)

func fill(etcd *clientv3.Client, keys, clients int, records bool) {
	groups := keys / group
	all(clients, func(client int) {
		for batch := client; batch < groups; batch += clients {
			var puts []clientv3.Op
			for n := batch * group; n < (batch+1)*group; n++ {
				key, value := scrambled("user", n), record
				if !records {
					key, value = fmt.Sprintf("%s/%06d", scrambled("g", n%groups), n/groups), record[:64]
				}
				puts = append(puts, clientv3.OpPut(key, value))
			}
			_, err := etcd.Txn(context.Background()).Then(puts...).Commit()
			check(err)
		}
	})
}

func readRange(etcd *clientv3.Client, least int, key string, options ...clientv3.OpOption) error {
	response, err := etcd.Get(context.Background(), key, options...)
	if err == nil && len(response.Kvs) < least {
		return fmt.Errorf("the range at %s has only %d keys", key, len(response.Kvs))
	}
	return err
}

func ycsbE(etcd *clientv3.Client, chance *rand.Rand, rank int) error {
	if chance.Intn(100) < 5 {
		_, err := etcd.Put(context.Background(), scrambled("user", int(clock())), record)
		return err
	}
	return readRange(etcd, 1, scrambled("user", rank), clientv3.WithRange("uses"),
		clientv3.WithLimit(1+chance.Int63n(group)))
}

func main() {
	endpoint := flag.String("endpoint", "", "")
	puts := flag.Int("puts", 100, "percentage of writes; the rest are linearizable reads")
	skew := flag.Float64("zipf", 0, "key popularity; 0 is uniform")
	clients := flag.Int("inflight", 1, "")
	size := flag.Int("value", 64, "")
	warmup := flag.Float64("warmup", 1, "")
	secs := flag.Float64("secs", 2, "")
	ranges := flag.String("ranges", "", "fill, fill-ycsb, range or ycsb-e")
	var keys int
	flag.IntVar(&keys, "keys", 10000, "")
	flag.Parse()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}, DialTimeout: 5 * time.Second})
	check(err)
	if strings.HasPrefix(*ranges, "fill") {
		fill(etcd, keys, *clients, *ranges != "fill")
		return
	}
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
			rank := sort.SearchFloat64s(cumulative, chance.Float64()*total)
			name := key(rank)
			sent := clock()
			if *ranges == "range" {
				err = readRange(etcd, group, scrambled("g", rank%(keys/group)), clientv3.WithPrefix())
			} else if *ranges == "ycsb-e" {
				err = ycsbE(etcd, chance, rank)
			} else if chance.Intn(100) >= *puts {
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
