// SPDX-License-Identifier: Apache-2.0

// bindings_load go-redis|redigo ENDPOINTS REDIS_PORT CONCURRENCY SECONDS get|put VALUE_BYTES KEYS
// REPLICAS: see perf/scenarios/bindings.py. A put to Redis uses redigo, and waits for REPLICAS replicas.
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

// A request reads or writes one key, and checks the outcome.
type request func(worker int, key string, value []byte)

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

func check(key string, found, wanted []byte) {
	if !bytes.Equal(found, wanted) {
		log.Fatalf("%s has the wrong value", key)
	}
}

func turn(perform request, concurrency int, duration time.Duration) float64 {
	var total atomic.Int64
	var group sync.WaitGroup
	begin := time.Now()
	for worker := 0; worker < concurrency; worker++ {
		group.Add(1)
		go func(worker int) {
			defer group.Done()
			count := 0
			for ; count == 0 || time.Since(begin) < duration; count++ {
				i := (worker*17 + count) % len(keys)
				perform(worker, keys[i], values[i])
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
	size, replicas := must(strconv.Atoi(os.Args[7])), must(strconv.Atoi(os.Args[9]))
	for i := 0; i < must(strconv.Atoi(os.Args[8])); i++ {
		padded := append(bytes.Repeat([]byte("0"), size), strconv.Itoa(i)...)
		keys, values = append(keys, fmt.Sprint("key:", i)), append(values, padded[len(padded)-size:])
		must(ours.Put(ctx, keys[i], values[i]))
		must(theirs.Set(keys[i], values[i], 0).Result())
	}
	var connections []redigo.Conn
	for len(connections) < concurrency {
		connections = append(connections, must(redigo.Dial("tcp", address)))
	}
	sides := map[string]request{
		"cairn": func(_ int, key string, value []byte) {
			check(key, must(ours.Get(ctx, key)).Value, value)
		},
		"redis": func(worker int, key string, value []byte) {
			check(key, must(redigo.Bytes(connections[worker].Do("GET", key))), value)
		},
	}
	if os.Args[6] == "put" {
		sides["cairn"] = func(_ int, key string, value []byte) { must(ours.Put(ctx, key, value)) }
		sides["redis"] = func(worker int, key string, value []byte) {
			must(0, connections[worker].Send("SET", key, value))
			must(connections[worker].Do("WAIT", replicas, 0)) // also reports an error of the SET
		}
	} else if os.Args[1] == "go-redis" {
		sides["redis"] = func(_ int, key string, value []byte) {
			check(key, must(theirs.Get(key).Bytes()), value)
		}
	}
	fmt.Println(os.Args[1])
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(turn(sides[lines.Text()], concurrency, duration))
	}
}
