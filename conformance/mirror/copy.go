package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The main mirror ends with a planned cutover. The standby mirror has only standbyTopic, and ends with a failover.
const (
	mainMirror    = "main"
	standbyMirror = "standby"
	standbyTopic  = "abandoned"
)

func (s *suite) copySteps() []step {
	return []step{
		{"the source has a user with only read rights", s.addUser},
		{"the source has all codecs, transactions, deleted records and a compacted topic", s.source.writeHistory},
		{"the target has issued producer IDs that the source uses too", s.useProducerIDs},
		{"PLAIN, SCRAM and OAUTHBEARER authenticate over TLS with a client certificate", s.tryMechanisms},
		{"a wrong password and missing rights are reported", s.tryWrongUsers},
		{"both sides give the same records at both isolation levels", s.firstCopy},
		{"topic IDs and effective configs are the source's", s.compareTopics},
		{"new records, partitions, topics and deletions follow", s.followChanges},
		{"mirror verify finds no difference", s.verify},
		{"the copy rejects writes", s.rejectsWrites},
		{"a second mirror copies an open transaction in a compacted topic", s.createStandby},
	}
}

func (s *suite) addUser(ctx context.Context) error {
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // a request can name a user only once
		user := kadm.UpsertSCRAM{User: "mirror", Mechanism: mechanism, Iterations: 4096, Password: "mirror-password"}
		results, err := s.source.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{user})
		if err := cmp.Or(err, results.Error()); err != nil {
			return err
		}
	}
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("*").Operations(kadm.OpRead, kadm.OpDescribeConfigs), kadm.NewACLs().Groups("*").Operations(kadm.OpDescribe),
	} {
		results, err := s.source.admin.CreateACLs(ctx, acls.Allow("User:mirror").ResourcePatternType(kadm.ACLPatternLiteral))
		for _, r := range results {
			err = cmp.Or(err, r.Err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// useProducerIDs makes the promotions reset the copied producer IDs, because both clusters count from zero.
func (s *suite) useProducerIDs(ctx context.Context) error {
	if err := s.target.create(ctx, "local", 1, nil); err != nil {
		return err
	}
	return s.target.produce(ctx, kgo.NoCompression(), sample("local", "local", 1, 1)...)
}

// create runs `gregor mirror create` with the client properties file of that name. Only the source has an authorizer.
func (s *suite) create(ctx context.Context, mirror, file string, flags ...string) (string, error) {
	return s.createChecked(ctx, mirror, file, append(flags, "--allow-wider-access")...)
}

func (s *suite) createChecked(ctx context.Context, mirror, file string, flags ...string) (string, error) {
	return s.mirror(ctx, append([]string{"create", mirror, "--from", s.secure, "--from-config", filepath.Join(s.secrets, file+".properties")}, flags...)...)
}

func (s *suite) tryMechanisms(ctx context.Context) error {
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"} {
		out, err := s.create(ctx, mainMirror, mechanism, "--topics", ".*", "--dry-run")
		if err != nil {
			return err
		}
		if !strings.Contains(out, "append-time") {
			return fmt.Errorf("the plan with %s lacks a topic:\n%s", mechanism, out)
		}
	}
	return nil
}

func (s *suite) tryWrongUsers(ctx context.Context) error {
	if out, err := s.create(ctx, mainMirror, "wrong-password", "--topics", ".*"); err == nil || !strings.Contains(out, "authentication") {
		return fmt.Errorf("with a wrong password: %v\n%s", err, out)
	}
	if out, err := s.createChecked(ctx, mainMirror, "PLAIN", "--topics", ".*"); err == nil || !strings.Contains(out, "--allow-wider-access") {
		return fmt.Errorf("into a cluster without an authorizer: %v\n%s", err, out)
	}
	// Kafka omits the topics that a user must not describe, so this is at least a warning.
	if out, err := s.create(ctx, mainMirror, "no-rights", "--topics", ".*", "--dry-run"); strings.Contains(out, "append-time") || !strings.Contains(out, "no topic") {
		return fmt.Errorf("without rights: %v\n%s", err, out)
	}
	return nil
}

func (s *suite) firstCopy(ctx context.Context) error {
	if _, err := s.create(ctx, mainMirror, "SCRAM-SHA-512", "--topics", ".*", "--exclude", standbyTopic, "--delay", "2s"); err != nil {
		return err
	}
	want, err := s.source.contents(ctx, historyTopics...)
	if err != nil {
		return err
	}
	for codec, topic := range historyTopics[:len(codecs)] {
		if !slices.ContainsFunc(want[topic][committed], func(e entry) bool { return int(e.Codec) == codec }) {
			return fmt.Errorf("the source has no batch with the codec %s", topic)
		}
	}
	if levels := want["transactions"]; !slices.ContainsFunc(levels[uncommitted], isAborted) || slices.ContainsFunc(levels[committed], isAborted) {
		return errors.New("the isolation levels do not differ at the source")
	}
	return eventually(ctx, func() error { return s.target.serves(ctx, want) })
}

func isAborted(e entry) bool { return strings.HasPrefix(e.Value, "aborted") }

// awaitCopy waits until the target serves what the source has now.
func (s *suite) awaitCopy(ctx context.Context, topics ...string) error {
	want, err := s.source.contents(ctx, topics...)
	if err != nil {
		return err
	}
	return eventually(ctx, func() error { return s.target.serves(ctx, want) })
}

func (s *suite) compareTopics(ctx context.Context) error {
	theirs, errSource := s.source.admin.ListTopics(ctx, historyTopics...)
	ours, errTarget := s.target.admin.ListTopics(ctx, historyTopics...)
	if err := cmp.Or(errSource, errTarget, theirs.Error(), ours.Error()); err != nil {
		return err
	}
	for _, topic := range historyTopics {
		if theirs[topic].ID != ours[topic].ID {
			return fmt.Errorf("%s has the ID %v, want %v", topic, ours[topic].ID, theirs[topic].ID)
		}
	}
	return errors.Join(
		s.target.hasConfig(ctx, "none", "retention.ms", "2592000000"), // the source's log.retention.hours
		s.target.hasConfig(ctx, "compacted", "cleanup.policy", "compact"),
		s.target.hasConfig(ctx, "append-time", "message.timestamp.type", "LogAppendTime"))
}

func (s *suite) followChanges(ctx context.Context) error {
	added, err := s.source.admin.CreatePartitions(ctx, 1, "zstd")
	err = cmp.Or(err, added.Error(),
		s.source.setConfig(ctx, "gzip", "retention.ms", "8640000000"),
		s.source.create(ctx, "later", 1, nil),
		s.source.create(ctx, ordersTopic, ordersPartitions, nil),
		s.source.create(ctx, countsTopic, 1, nil),
		s.source.writeRound(ctx, "second"),
		s.source.trim(ctx, 305),
		s.source.produce(ctx, kgo.ZstdCompression(), append(sample("zstd", "added", 3, 30), sample("later", "later", 1, 30)...)...))
	if err != nil {
		return err
	}
	return s.awaitCopy(ctx, append([]string{"later"}, historyTopics...)...)
}

// awaitConfig waits for the config that followChanges has set. It runs much later, because a mirror reads configs rarely.
func (s *suite) awaitConfig(ctx context.Context) error {
	return eventually(ctx, func() error { return s.target.hasConfig(ctx, "gzip", "retention.ms", "8640000000") })
}

func (s *suite) verify(ctx context.Context) error {
	_, err := s.mirror(ctx, "verify", mainMirror)
	return err
}

func (s *suite) rejectsWrites(ctx context.Context) error {
	if err := s.target.produce(ctx, kgo.NoCompression(), sample("none", "rejected", 1, 1)...); !errors.Is(err, kerr.PolicyViolation) {
		return fmt.Errorf("got %v, want POLICY_VIOLATION", err)
	}
	return nil
}

func (s *suite) createStandby(ctx context.Context) error {
	if err := s.source.create(ctx, standbyTopic, 1, compactedConfigs()); err != nil {
		return err
	}
	client := s.source.client(kgo.TransactionalID("open"))
	defer client.Close()
	err := cmp.Or(
		s.source.interleave(ctx, standbyTopic, 1),
		begin(ctx, client, sample(standbyTopic, "aborted by the failover", 1, keys)...),
		s.source.produce(ctx, kgo.GzipCompression(), sample(standbyTopic, "after the open transaction", 1, keys/2)...))
	if err != nil {
		return err
	}
	if _, err := s.create(ctx, standbyMirror, "OAUTHBEARER", "--topics", standbyTopic); err != nil {
		return err
	}
	return s.awaitCopy(ctx, standbyTopic)
}
