// SPDX-License-Identifier: Apache-2.0

// bindings_load go-redis|redigo ENDPOINTS REDIS_PORT CONCURRENCY SECONDS: see ../bindings.py.
package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"cairn"

	redigo "github.com/gomodule/redigo/redis"
	goredis "gopkg.in/redis.v5"
)

type getter func(worker int, key string) ([]byte, error)

var (
	keys   []string
	values [][]byte
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func turn(get getter, concurrency int, duration time.Duration) float64 {
	var total atomic.Int64
	var group sync.WaitGroup
	begin := time.Now()
	for worker := 0; worker < concurrency; worker++ {
		group.Add(1)
		go func(worker int) {
			defer group.Done()
			count := 0
			for ; time.Since(begin) < duration; count++ {
				i := (worker*17 + count) % len(keys)
				if !bytes.Equal(must(get(worker, keys[i])), values[i]) {
					log.Fatalf("%s has the wrong value", keys[i])
				}
			}
			total.Add(int64(count))
		}(worker)
	}
	group.Wait()
	return float64(total.Load()) / time.Since(begin).Seconds()
}

func main() {
	ctx, address := context.Background(), "127.0.0.1:"+os.Args[3]
	concurrency, duration := must(strconv.Atoi(os.Args[4])), must(time.ParseDuration(os.Args[5]+"s"))
	ours := must(cairn.Connect(cairn.Options{Endpoints: os.Args[2]}))
	theirs := goredis.NewClient(&goredis.Options{Addr: address, PoolSize: concurrency})
	var load cairn.Txn
	for i := 0; i < 1000; i++ {
		keys, values = append(keys, fmt.Sprint("key:", i)), append(values, []byte(fmt.Sprintf("%064d", i)))
		load.Then = append(load.Then, cairn.OpPut(keys[i], values[i]))
		must(theirs.Set(keys[i], values[i], 0).Result())
	}
	must(ours.Txn(ctx, load))
	sides := map[string]getter{
		"cairn": func(_ int, key string) ([]byte, error) {
			entry, err := ours.Get(ctx, key)
			return entry.Value, err
		},
		"redis": func(_ int, key string) ([]byte, error) { return theirs.Get(key).Bytes() },
	}
	if os.Args[1] == "redigo" {
		var connections []redigo.Conn
		for len(connections) < concurrency {
			connections = append(connections, must(redigo.Dial("tcp", address)))
		}
		sides["redis"] = func(worker int, key string) ([]byte, error) {
			return redigo.Bytes(connections[worker].Do("GET", key))
		}
	}
	fmt.Println(os.Args[1])
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(turn(sides[lines.Text()], concurrency, duration))
	}
}
