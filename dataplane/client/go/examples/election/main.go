// SPDX-License-Identifier: Apache-2.0

// Election campaigns under the name in its argument, and prints each term that it wins.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"cairn"
)

func main() {
	client, err := cairn.Connect(cairn.Options{})
	for ctx := context.Background(); err == nil; {
		var leadership *cairn.Lock
		if leadership, err = client.Elect(ctx, "example/leader", []byte(os.Args[1]), 2*time.Second); err == nil {
			fmt.Println(os.Args[1], "leads with token", leadership.Token())
			<-leadership.Lost()
			leadership.Unlock(ctx)
		}
	}
	log.Fatal(err)
}
