package broker

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	deadLetterTopicKey  = "errors.deadletterqueue.topic.name"
	deadLetterEnableKey = "errors.deadletterqueue.group.enable"
)

// oneLetter is a share.LetterQueue with at most one letter.
type oneLetter []share.DeadLetter

func (q *oneLetter) Due() []share.DeadLetter { return *q }

func (q *oneLetter) Finish(ranges []share.Range, _ bool) { *q = (*q)[len(ranges):] }

// writeDeadLetter has group g reject the first offset of topic t. It fails if the letter is not written in five minutes.
func (l *probeRun) writeDeadLetter() error {
	ctx, cancel := context.WithTimeout(l.Context(), 5*time.Minute)
	defer cancel()
	l.coordinators.DeadLetters.Write(ctx, &oneLetter{{Group: "g", TopicID: l.image().Topic("t").ID, Partition: probed, DeliveryCount: 1}})
	return ctx.Err()
}

// firstRecord returns the first record of a topic on a broker.
func (l *probeRun) firstRecord(b *Broker, name string) (first record.Record) {
	set, err := b.coordinators.ReadDeadLetters(topic.Partition{Topic: name}, 0)
	l.Must(err)
	batch, err := record.First(set)
	l.Must(err)
	for r, err := range batch.Records() {
		l.Must(err)
		return r.Clone()
	}
	return first
}

func deadLetterProbes() map[string]*probe {
	writesTo := func(name string) func(*probeRun) any {
		return func(l *probeRun) any {
			l.Must(l.set(&config.Key{Scope: config.ScopeGroup}, deadLetterTopicKey+"="+name))
			return l.writeDeadLetter() == nil
		}
	}
	accepting := []string{deadLetterEnableKey + "=true"}
	anyName := []string{"errors.deadletterqueue.topic.name.prefix="}
	return map[string]*probe{
		"errors.deadletterqueue.auto.create.topics.enable": {value: "true", scenario: writesTo("dlq.g")},
		"errors.deadletterqueue.topic.name.prefix":         {value: "t", topic: accepting, scenario: writesTo("t")},
		deadLetterEnableKey:                                {value: "true", static: anyName, scenario: writesTo("t")},
		deadLetterTopicKey:                                 {value: "dlq.g", scenario: func(l *probeRun) any { return l.coordinators.DeadLetters.Enabled("g") }},
		"errors.deadletterqueue.copy.record.enable": {value: "true", scenario: func(l *probeRun) any {
			l.create("dlq.g", nil, accepting...)
			l.write(1, 20)
			writesTo("dlq.g")(l)
			return string(l.firstRecord(l.Broker, "dlq.g").Value)
		}},
	}
}

// A dead letter reaches a leader on another broker, and waits while that broker is down.
func TestDeadLettersOnAnotherBroker(t *testing.T) {
	(&probe{replicas: []int32{1}, static: []string{"gregor.http.listener=n{id}:80"}}).run(t, func(l *probeRun) {
		l.create("dlq.g", []int32{2}, deadLetterEnableKey+"=true")
		l.Must(l.set(&config.Key{Scope: config.ScopeGroup}, deadLetterTopicKey+"=dlq.g", "errors.deadletterqueue.copy.record.enable=true"))
		l.write(1, 20)
		l.Kill(2)
		written := make(chan error, 1)
		go func() { written <- l.writeDeadLetter() }()
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(written) > 0 {
			t.Fatalf("the write has ended without a leader: %v", <-written)
		}
		l.wantText("dead letters have not been written yet", l.logged())
		_, page := l.Get(1, "/metrics")
		l.wantText(`gregor_share_dead_letters_pending{group="g"} 1`, page)
		l.Start(2)
		l.Must(<-written)
		got, want := l.firstRecord(l.broker(2), "dlq.g"), l.firstRecord(l.Broker, "t")
		if string(got.Key) != "k" || string(got.Value) != string(want.Value) || len(got.Headers) != 6 || !strings.HasPrefix(got.Headers[0].Key, "__dlq.") {
			t.Errorf("got %+v, want a copy of %+v with six headers", got, want)
		}
	})
}
