//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/testkit/loopdisk"
)

const defaultFaults = "kill,restart,pause,pause-all,pause-standby,power,controller,empty,flip,reassign"

var faults = map[string]func(*run, context.Context) error{
	"kill": func(r *run, ctx context.Context) error {
		return r.restart(ctx, "kill -9", r.victim(), syscall.SIGKILL, nil)
	},
	"restart": func(r *run, ctx context.Context) error {
		return r.restart(ctx, "SIGTERM", r.victim(), syscall.SIGTERM, nil)
	},
	"pause":         func(r *run, ctx context.Context) error { return r.pause(ctx, r.main.nodes[r.random.IntN(3)]) },
	"pause-all":     (*run).pauseAll,
	"pause-standby": func(r *run, ctx context.Context) error { return suspend(ctx, r.seconds(4, 60), r.standby.nodes...) },
	"power":         (*run).cutNode,
	"controller":    (*run).killController,
	"empty":         (*run).emptyDisk,
	"flip":          (*run).flipBit,
	"reassign":      (*run).reassign,
	"lose":          (*run).loseRecords,
}

// survivor returns the node that runs throughout the fault phase. Restarts would hide a leak of memory, threads or descriptors.
func (r *run) survivor() *node { return r.main.nodes[*seed%3] }

// victim returns one of the other nodes.
func (r *run) victim() *node { return r.main.nodes[(*seed%3+1+r.random.Uint64N(2))%3] }

func (r *run) seconds(least, most int) time.Duration {
	return time.Duration(least+r.random.IntN(most-least+1)) * time.Second
}

// inject calls f, records its period for the rule on stalls, and waits until the cluster is healthy.
func (r *run) inject(ctx context.Context, name string, f func() error) error {
	log.Print("injecting: ", name)
	r.disturbances.Add(1)
	defer r.disturbances.Add(1)
	from := time.Now()
	err := f()
	to := time.Now()
	r.injections = append(r.injections, injection{name, period{from, to}})
	if err != nil {
		return err
	}
	if err := r.main.awaitHealth(ctx); err != nil {
		return err
	}
	log.Printf("the injection took %.1f s, and the cluster was healthy %.1f s later", to.Sub(from).Seconds(), time.Since(to).Seconds())
	return nil
}

// restart stops a node for some seconds, and meanwhile calls whileDown unless that is nil.
func (r *run) restart(ctx context.Context, name string, n *node, signal syscall.Signal, whileDown func() error) error {
	return r.inject(ctx, name+" of "+n.name, func() error {
		if err := n.stop(signal); err != nil {
			return err
		}
		if whileDown != nil {
			if err := whileDown(); err != nil {
				return err
			}
		}
		if backoff.Sleep(ctx, r.seconds(1, 8)) != nil {
			return context.Cause(ctx)
		}
		return n.start()
	})
}

// pause stops a node for long enough that it is fenced.
func (r *run) pause(ctx context.Context, n *node) error {
	length := r.seconds(4, 12)
	return r.inject(ctx, fmt.Sprintf("SIGSTOP of %s for %v", n.name, length), func() error { return suspend(ctx, length, n) })
}

// pauseAll stops all nodes at once, as a suspended host does. The pause can outlast the sessions of brokers and consumers.
func (r *run) pauseAll(ctx context.Context) error {
	length := r.seconds(4, 50)
	return r.inject(ctx, fmt.Sprint("SIGSTOP of all nodes for ", length), func() error { return suspend(ctx, length, r.main.nodes...) })
}

func suspend(ctx context.Context, length time.Duration, nodes ...*node) error {
	if err := freeze(nodes); err != nil {
		return err
	}
	backoff.Sleep(ctx, length)
	return each(nodes, func(n *node) error { return n.process.Load().Signal(syscall.SIGCONT) })
}

func freeze(nodes []*node) error {
	var processes []*os.Process
	for _, n := range nodes {
		log.Print("freezing ", n.name)
		processes = append(processes, n.process.Load().Process)
	}
	return loopdisk.Freeze(processes...)
}

// killController first pauses the survivor while that is the active controller, so that another node is elected.
func (r *run) killController(ctx context.Context) error {
	for range 5 {
		text, err := r.main.command(ctx, "cluster", "describe", "-o", "json")
		if err != nil {
			return err
		}
		type member struct {
			ID     int
			Quorum string
		}
		var described struct{ Nodes []member }
		if err := json.Unmarshal(text, &described); err != nil {
			return err
		}
		i := slices.IndexFunc(described.Nodes, func(m member) bool { return m.Quorum == "controller" })
		if i < 0 {
			return failf("the healthy cluster has no active controller: %s", text)
		}
		if n := r.main.nodes[described.Nodes[i].ID-1]; n != r.survivor() {
			return r.restart(ctx, "kill -9, as the active controller,", n, syscall.SIGKILL, nil)
		}
		if err := r.pause(ctx, r.survivor()); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s is still the active controller after five pauses", r.survivor().name)
}

func (r *run) emptyDisk(ctx context.Context) error {
	n := r.victim()
	if err := r.restart(ctx, "emptied disk", n, syscall.SIGKILL, func() error { return os.RemoveAll(n.data) }); err != nil {
		return err
	}
	return r.auditReplicas(ctx, n)
}

// auditReplicas makes a node of the healthy cluster a leader in each topic, so that the audit reads its replicas.
func (r *run) auditReplicas(ctx context.Context, n *node) error {
	for _, topic := range loadTopics {
		if err := r.lead(ctx, n, partition{topic, 0}); err != nil {
			return err
		}
	}
	return r.main.audit(ctx, undeletedTopic)
}

// flipBit corrupts a sealed segment while its node is down. The node finds that when it reads the batch, so it then becomes
// the leader for an audit. It must serve all records, and repair the segment.
func (r *run) flipBit(ctx context.Context) error {
	streams := r.ledger.selected(func(s *stream) bool { return s.topic == plainTopic || s.topic == txnTopic })
	n, p, where := r.victim(), streams[r.random.IntN(len(streams))].partition, r.random.Uint64()
	dir := filepath.Join(n.data, p.String())
	var segments []string
	err := await(ctx, "a sealed segment in "+dir, *retention, func() error {
		segments, _ = filepath.Glob(filepath.Join(dir, "*.log"))
		if len(segments) < 2 {
			return errors.New("no segment has rolled")
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = r.restart(ctx, fmt.Sprint("bit flip in ", p), n, syscall.SIGTERM, func() error {
		if err := flip(segments[len(segments)-2], where); err != nil {
			return err
		}
		if r.main.do(ctx, "check", dir) == nil {
			return failf("gregor check does not find the bit flip in %s", dir)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := r.lead(ctx, n, p); err != nil {
		return err
	}
	r.disturbances.Add(1) // a backup may meet the corrupt batch
	defer r.disturbances.Add(1)
	if err := r.main.audit(ctx, bulkTopic, undeletedTopic); err != nil {
		return err
	}
	return await(ctx, "the repair of "+dir, deliveryLimit, func() error { return r.main.do(ctx, "check", dir) })
}

// flip inverts one bit of a segment, among those that the checksum of a batch covers.
func flip(path string, where uint64) error {
	const lengthEnd, checksumEnd = 12, 21
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if len(data) == 0 {
		return fmt.Errorf("%s is empty", path)
	}
	position, start := int(where>>3%uint64(len(data))), 0
	for next := 0; next <= position; next += lengthEnd + int(binary.BigEndian.Uint32(data[next+lengthEnd-4:])) {
		start = next
	}
	position = max(position, start+checksumEnd)
	log.Printf("flipping bit %d of byte %d of %s", where%8, position, path)
	data[position] ^= 1 << (where % 8)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(data[position:position+1], int64(position))
	return errors.Join(err, file.Close())
}

// reassign removes a replica and adds it again, because every node already has a replica of every partition.
func (r *run) reassign(ctx context.Context) error {
	streams := r.ledger.selected(func(s *stream) bool { return s.library != "" })
	p, n := streams[r.random.IntN(len(streams))].partition, r.main.nodes[r.random.IntN(3)]
	err := r.inject(ctx, fmt.Sprintf("reassignment of %v away from %s", p, n.name), func() error { return r.move(ctx, p, n.replicas()[1:]) })
	if err != nil {
		return err
	}
	err = r.inject(ctx, fmt.Sprintf("reassignment of %v back to %s", p, n.name), func() error { return r.move(ctx, p, n.replicas()) })
	if err != nil {
		return err
	}
	return r.lead(ctx, n, p)
}

// replicas returns all nodes, with n as the preferred leader.
func (n *node) replicas() []int32 { return []int32{n.id, n.id%3 + 1, (n.id+1)%3 + 1} }

// move reassigns a partition, and waits until exactly those replicas are in sync.
func (r *run) move(ctx context.Context, p partition, replicas []int32) error {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(p.topic, p.index, replicas)
	err := await(ctx, fmt.Sprint("the start of the reassignment of ", p), time.Minute, func() error {
		resp, err := r.admin.AlterPartitionAssignments(ctx, req)
		return errors.Join(err, resp.Error())
	})
	if err != nil {
		return err
	}
	return await(ctx, fmt.Sprint("the reassignment of ", p), 10*time.Minute, func() error {
		d, err := r.describe(ctx, p)
		if err == nil && (!slices.Equal(d.Replicas, replicas) || len(d.ISR) != len(replicas)) {
			return fmt.Errorf("its replicas are %v, and its ISR is %v", d.Replicas, d.ISR)
		}
		return err
	})
}

func (r *run) describe(ctx context.Context, p partition) (kadm.PartitionDetail, error) {
	m, err := r.admin.Metadata(ctx, p.topic)
	return m.Topics[p.topic].Partitions[p.index], err
}

// lead makes a node the leader of a partition. That is no injection, because it must not cause a stall.
func (r *run) lead(ctx context.Context, n *node, p partition) error {
	if err := r.move(ctx, p, n.replicas()); err != nil {
		return err
	}
	return await(ctx, fmt.Sprintf("%s to lead %v", n.name, p), time.Minute, func() error {
		results, err := r.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{p.topic: {p.index: {}}})
		if err != nil {
			return err
		}
		result, ok := results[p.topic][p.index]
		if !ok {
			return errors.New("the response lacks the partition")
		}
		if errors.Is(result.Err, kerr.ElectionNotNeeded) {
			return nil
		}
		return result.Err
	})
}

// loseRecords deletes acknowledged records, to show that the run then fails.
func (r *run) loseRecords(ctx context.Context) error {
	var offsets kadm.Offsets
	offsets.AddOffset(plainTopic, 0, r.ledger.acknowledged()[partition{plainTopic, 0}]/2, -1)
	return r.inject(ctx, "deletion of acknowledged records", func() error {
		resp, err := r.admin.DeleteRecords(ctx, offsets)
		return errors.Join(err, resp.Error())
	})
}
