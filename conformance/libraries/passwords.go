//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

// This file has the events in which the libraries authenticate with SCRAM, on a second listener.

const (
	scramUser     = "libraries"
	scramPassword = "pencil"
	rollout       = 5 * time.Second
)

var scramSettings = []string{
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
	"sasl.enabled.mechanisms=SCRAM-SHA-256",
	fmt.Sprint("gregor.sasl.password.rollout.ms=", rollout.Milliseconds()),
}

func (r *run) scramAddress(id int) string { return fmt.Sprint("127.0.0.1:", r.scramPort+id) }

// clientAddresses returns the bootstrap servers of the libraries.
func (r *run) clientAddresses() (all []string) {
	if !r.event.withScram {
		return r.cluster.Addresses()
	}
	for _, n := range r.cluster {
		all = append(all, r.scramAddress(int(n.ID)))
	}
	return all
}

// setPassword sets the libraries' password with gregor's command.
func (r *run) setPassword() error {
	file := filepath.Join(r.dir, "password")
	if err := os.WriteFile(file, []byte(scramPassword), 0o600); err != nil {
		return err
	}
	return r.command("users", "add", scramUser, "--password-file", file)
}

// setSamePassword sets the password again with gregor's command, which must close no connection.
func (r *run) setSamePassword() error {
	if err := r.setPassword(); err != nil {
		return err
	}
	time.Sleep(2 * rollout)
	if n := r.nodesThatEndedSessions(); n > 0 {
		return fmt.Errorf("%d nodes have ended sessions although the credential is unchanged", n)
	}
	return nil
}

// setNewSalt sets the password again as Kafka's tools do, which closes all connections after the rollout time.
func (r *run) setNewSalt() error {
	err := r.withClient(func(ctx context.Context, client *kgo.Client) error {
		upsert := kadm.UpsertSCRAM{User: scramUser, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: scramPassword}
		results, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert})
		if err != nil {
			return err
		}
		return results.Error()
	})
	if err != nil {
		return err
	}
	return diskcluster.Await(patience, func() error {
		if n := r.nodesThatEndedSessions(); n < len(r.cluster) {
			return fmt.Errorf("only %d nodes have ended the sessions of the old salt", n)
		}
		return nil
	})
}

func (r *run) nodesThatEndedSessions() (count int) {
	for _, n := range r.cluster {
		log, _ := os.ReadFile(n.Log) // a missing log fails the last step
		if strings.Contains(string(log), "sessions ended") {
			count++
		}
	}
	return count
}
