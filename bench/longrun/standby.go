//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"syscall"
)

const mirrorName = "longrun"

func (r *run) startStandby(ctx context.Context) error {
	s := r.standby
	return inTurn(ctx, s.createDisks, s.start, s.step("users", "add", appUser, "--password-file", r.path("password")),
		s.step("mirror", "create", mirrorName, "--from", strings.Join(r.main.servers(), ","), "--from-config", r.adminConfig(),
			"--topics", `load\..*|_schemas`, "--acls"),
		func(ctx context.Context) error { return s.audit(ctx) })
}

// upgradeStandby also adds the topics of Kafka Streams to the running mirror. It shortens the delay of deletions, because
// the copy would otherwise grow for a day.
func (r *run) upgradeStandby(ctx context.Context) error {
	s := r.standby
	if err := s.nodes[0].stop(syscall.SIGTERM); err != nil {
		return err
	}
	s.nodes[0].binary = r.binary
	return inTurn(ctx, s.start, s.step("mirror", "alter", mirrorName, "--topics", `load\..*|streams\..*|_schemas`, "--delay", "10s"), r.checkStandby)
}

// checkStandby waits until the standby reports that it is ready for a failover, and has the records and offsets for one.
func (r *run) checkStandby(ctx context.Context) error {
	s := r.standby
	err := await(ctx, "a ready standby", deliveryLimit, func() error {
		text, err := s.command(ctx, "mirror", "describe", mirrorName, "-o", "jsonl")
		if err != nil {
			return err
		}
		var status struct{ Ready bool }
		if err := json.Unmarshal(text, &status); err != nil {
			return err
		}
		if !status.Ready {
			text, err = s.command(ctx, "mirror", "describe", mirrorName)
			return errors.Join(errors.New(string(text)), err)
		}
		return s.checkOffsets(ctx)
	})
	if err != nil {
		return err
	}
	if err := s.audit(ctx, bulkTopic, undeletedTopic); err != nil {
		return err
	}
	return inTurn(ctx, s.auditResults, s.awaitHealth)
}

// promote compares the whole copy with its source, and moves the Streams applications to the standby. They move before the
// failover, because exactly-once processing holds only across a promotion.
func (r *run) promote(ctx context.Context) error {
	s := r.standby
	err := await(ctx, "the plan of the promotion", deliveryLimit, func() error { return s.do(ctx, "mirror", "promote", mirrorName) })
	if err != nil {
		return err
	}
	return inTurn(ctx, r.checkStandby, s.step("mirror", "verify", mirrorName, "--timeout", "20m"),
		s.step("mirror", "promote", mirrorName, "--topics", `streams\..*|`+bulkTopic, "--execute", "--timeout", "5m"),
		s.checkCopy, s.runApplication, s.checkApplication)
}

// failOver makes the standby take the remaining topics over while the main cluster has no power. It must then serve every
// committed record that it had copied.
func (r *run) failOver(ctx context.Context) error {
	s := r.standby
	copied, err := s.storedEnds()
	if err != nil {
		return err
	}
	return inTurn(ctx, s.step("mirror", "failover", mirrorName, "--execute"),
		func(ctx context.Context) error { return s.auditUpTo(ctx, copied.numbers()) },
		s.checkOffsets, s.checkWritable, s.checkApplication, r.application.stop, s.step("mirror", "delete", mirrorName), s.awaitHealth)
}
