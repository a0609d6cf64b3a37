package gregortest_test

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
)

// A test produces a record and consumes it again.
func ExampleNewBroker() {
	t := newExampleTest() // in a test, use its *testing.T
	defer t.finish()

	b := gregortest.NewBroker(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("two coffees")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, r := range client.PollFetches(t.Context()).Records() {
		fmt.Printf("%s at offset %d\n", r.Value, r.Offset)
	}
	// Output: two coffees at offset 0
}

// Any key of server.properties can be set.
func ExampleSet() {
	t := newExampleTest() // in a test, use its *testing.T
	defer t.finish()

	b := gregortest.NewBroker(t, gregortest.Set("num.partitions=12"))
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	topic, err := kadm.NewClient(client).CreateTopic(t.Context(), -1, -1, nil, "orders")
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println(topic.NumPartitions, "partitions")
	// Output: 12 partitions
}

// A producer continues while one of three brokers is down. In a test, wrap the code in synctest.Test, so that elections
// and timeouts take no real time.
func ExampleNewCluster() {
	t := newExampleTest() // in a test, use its *testing.T
	defer t.finish()

	c := gregortest.NewCluster(t, 3)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	produce := func(value string) {
		r, err := client.ProduceSync(t.Context(), kgo.StringRecord(value)).First()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Printf("%s: offset %d\n", r.Value, r.Offset)
	}

	produce("three brokers")
	c.Node(1).Stop()
	produce("two brokers")
	// Output:
	// three brokers: offset 0
	// two brokers: offset 1
}

// A power loss destroys an acknowledged record that has a single replica, unless the topic flushes every write.
func ExampleNode_Crash() {
	t := newExampleTest() // in a test, use its *testing.T
	defer t.finish()

	c := gregortest.NewCluster(t, 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	for topic, configs := range map[string]map[string]*string{"default": nil, "flushed": {"flush.messages": new("1")}} {
		if _, err := admin.CreateTopic(t.Context(), 1, 1, configs, topic); err != nil {
			t.Fatal(err)
		}
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	c.Node(1).Crash(nil)
	c.Node(1).Start()

	ends, err := admin.ListEndOffsets(t.Context(), "default", "flushed")
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println("records in default:", ends["default"][0].Offset)
	fmt.Println("records in flushed:", ends["flushed"][0].Offset)
	// Output:
	// records in default: 0
	// records in flushed: 1
}
