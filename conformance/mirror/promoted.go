package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// saved is what gregor served last, and Kafka must serve from the same directory.
type saved struct {
	Contents  contents
	Positions map[string]int64 // of the Java group
}

func (s *suite) failoverSteps() []step {
	return []step{
		{"mirror failover aborts the open transaction without the source", s.failover},
		{"the promotion has written markers to a compacted topic, and it accepts new producers", s.writeAfterMarkers},
		{"the target's records are saved", s.save},
	}
}

func (s *suite) reopenedSteps() []step {
	return []step{
		{"Kafka serves the same records and group offsets as gregor did", s.compareSaved},
		{"Kafka accepts transactions in the promoted topics, and compacts past the promotion's markers", s.continueOnKafka},
	}
}

func (s *suite) failover(ctx context.Context) error {
	before, err := s.target.read(ctx, standbyTopic, uncommitted)
	if err != nil {
		return err
	}
	if _, err := s.mirror(ctx, "failover", standbyMirror, "--execute"); err != nil {
		return err
	}
	after, err := s.target.contents(ctx, standbyTopic)
	if err != nil {
		return err
	}
	// A tombstone has no value that shows its outcome.
	isTombstone := func(e entry) bool { return e.Tombstone }
	want := slices.DeleteFunc(slices.DeleteFunc(withoutMarkers(before), isAborted), isTombstone)
	return cmp.Or(
		sameEntries(withoutMarkers(after[standbyTopic][uncommitted]), withoutMarkers(before)),
		sameEntries(slices.DeleteFunc(withoutMarkers(after[standbyTopic][committed]), isTombstone), want))
}

func (s *suite) writeAfterMarkers(ctx context.Context) error {
	for _, topic := range []string{"compacted", standbyTopic} {
		entries, err := s.target.read(ctx, topic, uncommitted)
		if err != nil {
			return err
		}
		if err := s.target.appends(ctx, topic); err != nil {
			return err
		}
		after, err := s.target.read(ctx, topic, uncommitted)
		if err != nil {
			return err
		}
		// Consumers do not receive markers that end no transaction at the start or the end of a response. Later offsets show them.
		last, next := entries[len(entries)-1], after[len(entries)]
		hasMarkers := last.Marker || next.Marker || next.Offset > last.Offset+1
		if !hasMarkers || next.LeaderEpoch <= entries[0].LeaderEpoch {
			return fmt.Errorf("%s continues with %+v after %+v, want markers and a new leader epoch between them", topic, next, last)
		}
	}
	return nil
}

// appends checks that the records of a new idempotent producer are appended, and are not taken for duplicates.
func (c *cluster) appends(ctx context.Context, topic string) error {
	records := sample(topic, "new", 1, 3)
	before, errBefore := c.read(ctx, topic, committed)
	errProduce := c.produce(ctx, kgo.NoCompression(), records...)
	after, errAfter := c.read(ctx, topic, committed)
	before, after = withoutMarkers(before), withoutMarkers(after)
	if err := cmp.Or(errBefore, errProduce, errAfter); err != nil || len(after) != len(before)+len(records) {
		return errors.Join(err, fmt.Errorf("%s has %d new records, want %d", topic, len(after)-len(before), len(records)))
	}
	return nil
}

func (s *suite) save(ctx context.Context) error {
	all, errContents := s.target.contents(ctx, append([]string{"later", standbyTopic, ordersTopic, countsTopic}, historyTopics...)...)
	positions, errPositions := s.target.positions(ctx, "java")
	data, err := json.Marshal(saved{all, positions})
	return cmp.Or(errContents, errPositions, err, os.WriteFile(s.served, data, 0o600))
}

func (s *suite) compareSaved(ctx context.Context) error {
	var want saved
	data, err := os.ReadFile(s.served)
	if err := cmp.Or(err, json.Unmarshal(data, &want)); err != nil {
		return err
	}
	return eventually(ctx, func() error {
		if got, err := s.target.positions(ctx, "java"); err != nil || len(got) == 0 || !maps.Equal(got, want.Positions) {
			return fmt.Errorf("the group has the offsets %v, want %v: %v", got, want.Positions, err)
		}
		return s.target.serves(ctx, want.Contents)
	})
}

func (s *suite) continueOnKafka(ctx context.Context) error {
	for _, topic := range []string{"compacted", standbyTopic} {
		if err := cmp.Or(s.target.appends(ctx, topic), s.target.interleave(ctx, topic, 1)); err != nil {
			return err
		}
		if err := s.target.compact(ctx, topic, 50*time.Minute); err != nil {
			return err
		}
	}
	return nil
}
