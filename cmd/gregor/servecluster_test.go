package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
)

// Three brokers in one process form one cluster: topics get three replicas, and acknowledged records survive a restart.
func TestServeCluster(t *testing.T) {
	t.Parallel()
	o := gregor.Options{DataDir: t.TempDir(), Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0"}
	run := func(use func(cl *kgo.Client)) {
		t.Helper()
		options, err := clusterOptions(o, 3)
		if err != nil {
			t.Fatal(err)
		}
		brokers, err := startCluster(t.Context(), options)
		if err != nil {
			t.Fatal(err)
		}
		var banner bytes.Buffer
		clusterBanner(&banner, brokers, "", time.Second)
		for _, want := range []string{"3 brokers", "node 3   " + brokers[2].AdvertisedAddr(), "topics create greetings -b " + brokers[0].AdvertisedAddr(), brokers[1].HTTPAddr(),
			"serve --join " + brokers[0].ControllerAddr() + " --node-id 4"} {
			if !strings.Contains(banner.String(), want) {
				t.Errorf("the banner does not contain %q: %s", want, banner.String())
			}
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(brokers[1].AdvertisedAddr()), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		if err != nil {
			t.Fatal(err)
		}
		use(cl)
		cl.Close()
		if err := closeCluster(context.Background(), brokers); err != nil {
			t.Error(err)
		}
	}
	run(func(cl *kgo.Client) {
		adm := kadm.NewClient(cl)
		if r, err := adm.CreateTopic(t.Context(), 1, -1, nil, "t"); err != nil || r.ReplicationFactor != 3 {
			t.Errorf("%+v, %v", r, err)
		}
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr(); err != nil {
			t.Error(err)
		}
	})
	run(func(cl *kgo.Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if r := cl.PollRecords(ctx, 1).Records(); len(r) != 1 || string(r[0].Value) != "x" {
			t.Errorf("read %v", r)
		}
	})
}

func TestClusterOptions(t *testing.T) {
	list, err := clusterOptions(gregor.Options{Listen: "0.0.0.0:9000", HTTP: "localhost:8000", Set: []string{"num.partitions=4"}}, 2)
	if err != nil {
		t.Fatal(err)
	}
	second := list[1]
	if second.DataDir != "gregor-data/2" || second.HTTP != "localhost:8001" || second.Listen != "" {
		t.Errorf("%+v", second)
	}
	set := strings.Join(second.Set, " ")
	for _, want := range []string{"node.id=2", "listeners=PLAINTEXT://0.0.0.0:9001,CONTROLLER://127.0.0.1:9003", "controller.quorum.voters=1@127.0.0.1:9002,2@127.0.0.1:9003",
		"num.partitions=4"} {
		if !strings.Contains(set, want) {
			t.Errorf("no %s in %s", want, set)
		}
	}
	f := func(o gregor.Options, n int, want string) {
		t.Helper()
		if _, err := clusterOptions(o, n); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	f(gregor.Options{}, 0, "want 1 to 9")
	f(gregor.Options{}, 10, "want 1 to 9")
	f(gregor.Options{Advertise: "a:1"}, 3, "--advertise")
	f(gregor.Options{Set: []string{"log.dirs=elsewhere"}}, 3, "--set log.dirs")
	f(gregor.Options{Set: []string{"node.id=5"}}, 3, "--set node.id")
	f(gregor.Options{DataDir: "a,b"}, 3, "single --data")
	f(gregor.Options{Listen: "localhost"}, 3, "localhost")
	f(gregor.Options{Listen: "localhost:x"}, 3, "port x")
	f(gregor.Options{Listen: "localhost:65531"}, 3, "65535")
	f(gregor.Options{HTTP: "localhost"}, 3, "localhost")
}
