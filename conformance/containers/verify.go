//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// testCompose runs a compose file. If want is nil, the expectations are those of the file.
func (s *suite) testCompose(ctx context.Context, name string, want *expectations) error {
	file, err := readCompose(name)
	if err != nil {
		return err
	}
	if want = cmp.Or(want, file.Test); want == nil || want.Clients == nil && want.Errors == nil {
		return errors.New("x-test has neither clients nor errors")
	}
	p, err := s.newProject(file)
	if err != nil {
		return err
	}
	defer p.network.Close()
	defer p.remove()
	if want.Errors != nil {
		err = p.verifyRejected(ctx, want.Errors)
	} else if err = p.verifyRun(ctx, want, 0); err == nil && want.KeepsData && s.recreate {
		err = p.verifyRun(ctx, want, 1)
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, p.output())
	}
	if s.verbose {
		log.Printf("== %s\n%s", name, p.output())
	}
	return nil
}

func (p *project) verifyRejected(ctx context.Context, variables []string) error {
	if err := p.up(ctx); err != nil {
		return err
	}
	for name, c := range p.containers {
		code, err := c.Wait(ctx)
		if err != nil {
			return err
		}
		if code == 0 {
			return fmt.Errorf("%s exited with code 0", name)
		}
		for _, variable := range variables {
			if !strings.Contains(c.Output(), variable) {
				return fmt.Errorf("the output of %s does not name %s", name, variable)
			}
		}
	}
	return nil
}

// verifyRun starts, uses and stops the project. earlierRuns is the number of runs whose data must be there.
func (p *project) verifyRun(ctx context.Context, want *expectations, earlierRuns int) error {
	if err := p.up(ctx); err != nil {
		return err
	}
	servers := slices.DeleteFunc(p.services(), func(name string) bool { return slices.Contains(want.Jobs, name) })
	for _, name := range servers {
		err := p.waitHealthy(ctx, name)
		if err == nil && p.file.Services[name].Healthcheck.Test != nil {
			err = p.containers[name].WaitHealthy(ctx)
		}
		if err != nil {
			return err
		}
	}
	for _, name := range want.Jobs {
		if code, err := p.containers[name].Wait(ctx); err != nil || code != 0 {
			return errors.Join(err, fmt.Errorf("%s exited with code %d", name, code))
		}
	}
	if err := eventually(ctx, func() error { return p.verifyCluster(ctx, want) }); err != nil {
		return err
	}
	for i, c := range want.Clients {
		if err := p.connection(c).verify(ctx, fmt.Sprint("client-", i), earlierRuns); err != nil {
			return fmt.Errorf("client %+v: %w", c, err)
		}
	}
	if want.Dev {
		if err := p.verifyDev(ctx); err != nil {
			return err
		}
	}
	if err := p.verifyWarnings(want.Warnings); err != nil {
		return err
	}
	return p.stopAll(ctx, servers)
}

// stopAll stops services concurrently, but each after those that depend on it.
func (p *project) stopAll(ctx context.Context, names []string) error {
	results := make(chan error)
	for _, name := range names {
		go func() {
			for other, s := range p.file.Services {
				if _, ok := s.DependsOn[name]; ok {
					_, _ = p.containers[other].Wait(ctx) // stopping the other service reports the error
				}
			}
			results <- p.stop(ctx, name)
		}()
	}
	var err error
	for range names {
		err = errors.Join(err, <-results)
	}
	return err
}

func (p *project) connection(c client) connection {
	if c.Host != "" {
		return connection{c, c.Host, p.dialFromHost, p.secrets}
	}
	return connection{c, c.Network, p.network.Dial, p.secrets}
}

// verifyCluster compares the metadata and the configuration, as the first client sees them.
func (p *project) verifyCluster(ctx context.Context, want *expectations) error {
	client, err := p.connection(want.Clients[0]).open()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	m, err := admin.Metadata(ctx)
	switch {
	case err != nil:
		return err
	case len(m.Brokers) != max(want.Brokers, 1):
		return fmt.Errorf("the brokers are %v, want %d", m.Brokers, max(want.Brokers, 1))
	case want.ClusterID != "" && m.Cluster != want.ClusterID:
		return fmt.Errorf("the cluster ID is %s, want %s", m.Cluster, want.ClusterID)
	}
	for topic, partitions := range want.Topics {
		if got := len(m.Topics[topic].Partitions); got != partitions {
			return fmt.Errorf("topic %s has %d partitions, want %d", topic, got, partitions)
		}
	}
	if want.Configs == nil {
		return nil
	}
	resources, err := admin.DescribeBrokerConfigs(ctx, m.Brokers[0].NodeID)
	if err != nil {
		return err
	}
	got := map[string]string{}
	for _, c := range resources[0].Configs {
		got[c.Key] = c.MaybeValue()
	}
	for key, value := range want.Configs {
		if got[key] != value {
			return fmt.Errorf("%s is %q, want %q", key, got[key], value)
		}
	}
	return nil
}

// verifyWarnings checks that warnings name the wanted variables, and no other variable of the file.
func (p *project) verifyWarnings(want []string) error {
	warnings := strings.Join(regexp.MustCompile(`.*level=(WARN|ERROR).*`).FindAllString(p.output(), -1), "\n")
	named := regexp.MustCompile(`[A-Z][A-Z0-9_-]+`).FindAllString(warnings, -1)
	for _, variable := range want {
		if !slices.Contains(named, variable) {
			return fmt.Errorf("no warning names %s", variable)
		}
	}
	for _, s := range p.file.Services {
		for _, entry := range s.Environment {
			if variable, _, _ := strings.Cut(entry, "="); slices.Contains(named, variable) && !slices.Contains(want, variable) {
				return fmt.Errorf("unexpected warning about %s", variable)
			}
		}
	}
	return nil
}
