package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	mirrorCommandTimeout = time.Minute
	catchUpTimeout       = 90 * time.Second
)

// sendCommand returns the error of a response too. Any goroutine may call it.
func sendCommand(ctx context.Context, to *peer.Client, r mirroring.Request) (resp mirroring.Response, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.MirrorTag, marshal(r))
	received, err := to.Request(ctx, req, 1)
	if err != nil {
		return resp, err
	}
	encoded, _ := extension.Find(&received.(*kmsg.DescribeClusterResponse).UnknownTags, extension.MirrorTag)
	err = json.Unmarshal(encoded, &resp)
	if err == nil && resp.Error != "" {
		err = errors.New(resp.Error)
	}
	return resp, err
}

// commandWith executes a command on a random broker of the target. meanwhile runs concurrently, and may interrupt it.
func (m *mirrorRun) commandWith(r mirroring.Request, meanwhile func(interrupt func())) (resp mirroring.Response, err error) {
	s := m.target
	brokers := s.serving()
	if len(brokers) == 0 {
		return resp, errNoBroker
	}
	to := address(pick(m.rng, brokers).host, clientPort)
	c := peer.New(peer.Options{ClientID: "sim", Timeout: mirrorCommandTimeout, Dial: func(ctx context.Context) (net.Conn, error) { return s.dial(ctx, "tcp", to) }})
	defer c.Close()
	ctx, interrupt := context.WithCancel(s.ctx)
	defer interrupt()
	r.Name, r.Execute = m.name, true
	m.recovered = m.recovered || r.Action == mirroring.Recover
	var command sync.WaitGroup
	command.Go(func() { resp, err = sendCommand(ctx, c, r) })
	meanwhile(interrupt)
	command.Wait()
	if r.Action != mirroring.Describe && err == nil {
		m.record(fmt.Sprint("mirror ", r.Action), "at", to, "response", string(marshal(resp)))
	} else if r.Action != mirroring.Describe {
		m.record(fmt.Sprint("mirror ", r.Action, " (failed)"), "at", to, "err", err)
	}
	for _, planned := range resp.Recoveries {
		m.checkCause(topic.Partition{Topic: planned.Topic, Partition: planned.Partition}, planned.Failure)
	}
	return resp, err
}

func (m *mirrorRun) command(r mirroring.Request) (mirroring.Response, error) {
	return m.commandWith(r, func(func()) {})
}

// riskyCommand is like command, but the operator may interrupt it, or a node of the target may crash. That happens soon after
// a delay, which is how long the command takes before it changes something. The target is in sync before and afterwards.
func (m *mirrorRun) riskyCommand(r mirroring.Request, delay time.Duration) (mirroring.Response, error) {
	delay += upTo(m.rng, 200*time.Millisecond) >> m.rng.IntN(5)
	switch m.rng.IntN(4) {
	case 0:
		return m.commandWith(r, func(interrupt func()) {
			time.Sleep(delay)
			m.record(fmt.Sprint("interrupt ", r.Action))
			interrupt()
		})
	case 1:
		defer m.target.settle()
		return m.commandWith(r, func(func()) {
			time.Sleep(delay)
			m.record(fmt.Sprint("crash during ", r.Action))
			end := pick(m.rng, []func(*site) func(){m.killNode, m.cutPower})(m.target)
			m.target.wait(4 * time.Second)
			end()
		})
	}
	return m.command(r)
}

func (m *mirrorRun) describe() (mirroring.Mirror, error) {
	resp, err := m.command(mirroring.Request{Action: mirroring.Describe})
	if err != nil {
		return mirroring.Mirror{}, err
	}
	return resp.Mirrors[0], nil
}

// insist repeats a command until it succeeds.
func (m *mirrorRun) insist(action mirroring.Action) {
	m.target.await(fmt.Sprint("mirror ", action), time.Minute, func() error {
		_, err := m.command(mirroring.Request{Action: action})
		return err
	})
}

func (m *mirrorRun) definition(failback bool) *mirroring.Definition {
	d := &mirroring.Definition{Topics: ".*", LocalRetention: m.localRetention, Failback: failback, DelayMs: new(m.delay.Milliseconds())}
	for _, n := range m.source.nodes {
		d.Bootstrap = append(d.Bootstrap, address(n.host, clientPort))
	}
	return d
}

// createMirror returns when the mirror has all topics. An interrupted failback needs an alter to take over the local topics.
func (m *mirrorRun) createMirror(failback bool) {
	r := mirroring.Request{Action: mirroring.Create, Definition: m.definition(failback)}
	_, last := m.riskyCommand(r, 100*time.Millisecond)
	m.target.await("creating the mirror", time.Minute, func() error {
		status, err := m.describe()
		if err == nil && status.NumTopics == len(m.topics) {
			return nil
		}
		if err == nil {
			r.Action = mirroring.Alter
		}
		_, last = m.command(r)
		return fmt.Errorf("it has %d topics: %w", status.NumTopics, cmp.Or(last, err))
	})
}

// catchUp applies the manual's remedies until the copy has all that the source has now. No fault may be active.
func (m *mirrorRun) catchUp() {
	source, risky := m.readSource(), true
	m.target.await("catching up", catchUpTimeout, func() error {
		m.watchCopies()
		asked := time.Now()
		status, err := m.describe()
		if err != nil {
			return err
		}
		m.checkLag(status.Topics, asked)
		m.deleteKeptCopies(status)
		if status.State == mirroring.Failed {
			m.remedy(status, risky)
			risky = false
		}
		all := statuses(status.Topics)
		for _, p := range m.partitions() {
			if !all[p].Verified || all[p].State != mirroring.Mirroring || all[p].Lag.Records == nil {
				return fmt.Errorf("the status of %v is %s", p, marshal(all[p]))
			}
		}
		for _, p := range m.partitions() {
			err = cmp.Or(err, m.compare(p, source[p]))
		}
		if err == nil && !status.Ready {
			return fmt.Errorf("it is not ready: %v", status.Risks)
		}
		return err
	})
	m.auditCopy()
	m.wentBack, m.corrupt, m.recreated = false, false, nil
}

// deleteKeptCopies deletes the copies of topics that the source has created again, unless the mirror must do that soon. It keeps them
// if the source has deleted all topics.
func (m *mirrorRun) deleteKeptCopies(status mirroring.Mirror) {
	if m.delay < catchUpTimeout && len(onlyIn(m.topics, m.recreated)) > 0 {
		return
	}
	for _, t := range status.Topics {
		if slices.Contains(m.recreated, t.Name) && m.target.topicID(t.Name) != m.source.topicID(t.Name) {
			m.auditCopy()
			m.deleteTopic(m.target, t.Name)
			m.forgetCopies(t.Name)
		}
	}
}

// remedy recovers the failed partitions.
func (m *mirrorRun) remedy(status mirroring.Mirror, risky bool) {
	all := statuses(status.Topics)
	for _, p := range m.partitions() {
		if all[p].State == mirroring.Failed {
			m.checkCause(p, all[p].Reason)
		}
	}
	m.auditCopy()
	r := mirroring.Request{Action: mirroring.Recover}
	if risky {
		_, _ = m.riskyCommand(r, 30*time.Millisecond) // the caller repeats it
	} else {
		_, _ = m.command(r)
	}
}

// forgetCopies is for topics that the operator has deleted at the target.
func (m *mirrorRun) forgetCopies(names ...string) {
	for p := range m.copies {
		if slices.Contains(names, p.Topic) {
			delete(m.copies, p)
		}
	}
}

// adminRequest repeats a request until it succeeds or gets one of some error codes.
func adminRequest[R kmsg.Response](s *site, req kmsg.Request, version int16, code func(R) int16, harmless ...error) {
	s.await(kmsg.NameForKey(req.Key()), time.Minute, func() error {
		_, err := call(s.ctx, s.operator, "", req, version, func(r R) int16 {
			if slices.Contains(harmless, kerr.ErrorForCode(code(r))) {
				return 0
			}
			return code(r)
		})
		return err
	})
}

// settle waits until all nodes are ready and all replicas are in sync.
func (s *site) settle() {
	began := time.Now()
	s.await("waiting for the replicas of site "+s.plan.site, catchUpTimeout, func() error {
		err := ready(s.nodes...)
		for _, n := range s.nodes {
			if err == nil {
				err = s.inSyncAt(n)
			}
		}
		if err == nil && s.emptied {
			err = s.replaceVoters(began)
		}
		return err
	})
	s.emptied = false
}

func (s *site) inSyncAt(n *node) error {
	topics, err := s.topicsAt(s.ctx, n)
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%v has the leader %d and the ISR %v of %v", topic.Partition{Topic: *t.Topic, Partition: p.Partition}, p.Leader, p.ISR, p.Replicas)
			}
		}
	}
	return err
}

// describeTopic returns the zero value if the site has no such topic. All nodes must be up.
func (s *site) describeTopic(name string) (found kmsg.MetadataResponseTopic) {
	s.await("describing topic "+name, patience, func() error {
		topics, err := s.topicsAt(s.ctx, s.nodes[0])
		for _, t := range topics {
			if *t.Topic == name {
				found = t
			}
		}
		return err
	})
	return found
}

func (s *site) topicID(name string) [16]byte { return s.describeTopic(name).TopicID }
