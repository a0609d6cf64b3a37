// Command goclients runs the clients of franz-go, sarama and kafka-go for the suite libraries, whose clients.go describes the
// commands and the reports.
//
//	goclients LIBRARY BROKERS
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

const (
	partitions = 3
	interval   = 300 * time.Millisecond
	rack       = "rack3"
)

// A library returns from both methods only if its client is unusable.
type library interface {
	produce(*client) error
	consume(*client) error
}

type client struct {
	brokers  []string
	role     string
	name     string
	topics   []string
	sequence int
	paused   *atomic.Bool // shared by all clients
}

func main() {
	libraries := map[string]library{"franz-go": franzGo{}, "sarama": saramaLibrary{}, "kafka-go": kafkaGo{}}
	if len(os.Args) != 3 || libraries[os.Args[1]] == nil {
		log.Fatal("usage: goclients franz-go|sarama|kafka-go BROKERS")
	}
	var paused atomic.Bool
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if len(words) == 1 {
			paused.Store(words[0] == "pause")
			continue
		}
		c := &client{brokers: strings.Split(os.Args[2], ","), role: words[0], name: words[1], topics: strings.Split(words[2], ","), paused: &paused}
		go c.supervise(libraries[os.Args[1]])
	}
}

func (c *client) supervise(l library) {
	run := l.produce
	if c.role == "consume" || c.role == "rack" || c.role == "committed" || c.role == "latest" {
		run = l.consume
	}
	for ; ; time.Sleep(time.Second) {
		c.report("crashed", run(c))
	}
}

func (c *client) report(event string, details any) {
	fmt.Println(event, c.name, strings.ReplaceAll(fmt.Sprint(details), "\n", " "))
}

func (c *client) reportRead(topic string, partition int32, offset int64, value []byte) {
	c.report("read", fmt.Sprintf("%s %d %d %s", topic, partition, offset, value))
}

// next waits for the producer's next step, and returns its value.
func (c *client) next() string {
	for time.Sleep(interval); c.paused.Load(); time.Sleep(interval) {
		c.report("paused", "")
	}
	c.sequence++
	return fmt.Sprint(c.name, ":", c.sequence)
}

type sender func(partition int32, value string) error

// sendForever runs a producer without transactions. No library in Go has an error that ends one.
func (c *client) sendForever(send sender) error {
	for {
		value := c.next()
		if err := send(int32(c.sequence%partitions), value); err != nil {
			c.report("failed", err)
		} else {
			c.report("acked", value)
		}
	}
}

// transactForever runs a transactional producer, until it cannot begin or abort a transaction.
func (c *client) transactForever(send sender, begin, commit, abort func() error) error {
	for {
		value := c.next()
		err := begin()
		if err != nil {
			return err
		}
		for p := int32(0); p < partitions && err == nil; p++ {
			err = send(p, value)
		}
		if err == nil && c.sequence%2 == 0 {
			c.report("committing", value)
			if err = commit(); err == nil {
				c.report("acked", value)
				continue
			}
		}
		if err != nil {
			c.report("failed", err)
		}
		if err := abort(); err != nil {
			return err
		}
	}
}
