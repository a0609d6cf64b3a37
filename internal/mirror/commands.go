package mirror

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

// The time limits of a command, and of a question that another broker answers from memory.
const (
	commandTimeout = 55 * time.Second
	statusTimeout  = 5 * time.Second
)

// A command is a request that has been checked.
type command struct {
	mirroring.Request
	pattern *regexp.Regexp // of Topics; nil for all
}

// Serve executes a command, or answers another broker's query. The caller has checked the permission.
func (m *Manager) Serve(ctx context.Context, r mirroring.Request) mirroring.Response {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	var resp mirroring.Response
	if err := m.serve(ctx, r, &resp); err != nil {
		resp.Error = err.Error()
	}
	return resp
}

func (m *Manager) serve(ctx context.Context, r mirroring.Request, resp *mirroring.Response) (err error) {
	c := command{Request: r}
	if r.Topics != "" {
		c.pattern, err = mirroring.Pattern(r.Topics)
	}
	if err == nil {
		err = m.catchUp(ctx, r)
	}
	_, links, _ := m.current()
	l := links[r.Name]
	var instance mirroring.Instance
	if l != nil {
		instance = l.view.Load().instance()
	}
	switch {
	case err != nil:
		return err
	case instance.Replaces(r.Instance):
		return fmt.Errorf("mirror %s or its drill was replaced after the command began; repeat the command to change the new one", r.Name)
	case r.Action == mirroring.List:
		resp.Mirrors = m.list(ctx)
		return nil
	case r.Action == mirroring.Copies:
		resp.Copies, resp.Instance = readOnlyTopics(links), instance
		for _, l := range m.sortedLinks() {
			resp.Drilled = append(resp.Drilled, l.view.Load().namesWhere(func(t *topicView) bool { return t.state.InDrill() })...)
		}
		return nil
	case r.Action == mirroring.Create && r.Local != nil:
		resp.FreeBytes = m.o.FreeBytes()
		return m.checkSource(ctx, r.Name, r.Definition)
	case r.Action == mirroring.Create && r.Definition != nil && r.Definition.Backup != "":
		return m.beginRestore(ctx, c, l, resp)
	case r.Action == mirroring.Create:
		return m.create(ctx, c, nil, resp)
	case l == nil:
		resp.NotFound = true
		return fmt.Errorf("mirror %.80q does not exist", r.Name)
	case r.Local != nil:
		return l.answer(ctx, c, resp)
	case c.pattern != nil && len(l.view.Load().matching(c.pattern)) == 0:
		return fmt.Errorf("no topic of mirror %s matches %.200q", r.Name, r.Topics)
	default:
		return l.execute(ctx, c, resp)
	}
}

func (v *mirrorView) instance() mirroring.Instance {
	i := mirroring.Instance{Created: v.Created}
	if v.Drill != nil {
		i.DrillSince = v.Drill.Since
	}
	return i
}

// catchUp waits until the links reflect the metadata that the sender of a query has, or that this broker has applied.
func (m *Manager) catchUp(ctx context.Context, r mirroring.Request) error {
	if r.Local != nil {
		return m.await(ctx, r.Local.Offset)
	}
	m.mu.Lock()
	offset := m.mu.image.Offset
	m.mu.Unlock()
	return m.await(ctx, offset)
}

func (l *link) execute(ctx context.Context, c command, resp *mirroring.Response) (err error) {
	err = l.checkAction(c.Action)
	if err != nil {
		return err
	}
	switch c.Action {
	case mirroring.Append:
		resp.Appended, err = l.appendRestored(ctx, c.Batches)
	case mirroring.Describe:
		resp.Mirrors = []mirroring.Mirror{l.describe(ctx, c, mirroring.Describe)}
	case mirroring.Alter:
		err = l.m.create(ctx, c, l, resp)
	case mirroring.Pause, mirroring.Resume:
		err = l.pause(ctx, c.Action == mirroring.Pause)
	case mirroring.Verify:
		resp.Comparisons = l.verify(ctx, c)
	case mirroring.Recover:
		resp.Recoveries, err = l.recover(ctx, c)
	case mirroring.Promote, mirroring.Failover:
		err = l.checkNoDrill(c)
		if err == nil {
			resp.Promotion, err = l.promote(ctx, c)
		}
	case mirroring.Drill:
		resp.Promotion, err = l.drill(ctx, c)
	case mirroring.KeepDrill:
		resp.Promotion, err = l.keepDrill(ctx, c)
	case mirroring.EndDrill:
		resp.DrillEnd, err = l.endDrill(ctx, c)
	case mirroring.Delete:
		resp.Deletion, err = l.delete(ctx, c)
	default:
		err = fmt.Errorf("this broker does not know the action %.80q", c.Action)
	}
	return err
}

// answer responds to a query about this broker's partitions and groups.
func (l *link) answer(ctx context.Context, c command, resp *mirroring.Response) error {
	switch {
	case c.Local.Positions != nil:
		resp.Positions = l.localPositions(c.Local.Positions)
	case c.Local.Drill != nil:
		groups, err := l.answerDrill(ctx, c.Local.Drill)
		resp.DrillGroups = groups
		return err
	case c.Local.Defaults:
		resp.Defaults = l.m.o.Config().TopicDefaults()
	case c.Local.AwaitDrill:
		return l.awaitDrill(ctx)
	case c.Local.LowerGroups != nil:
		others, err := l.groups.Lower(ctx, c.Local.LowerGroups)
		resp.Mirrors = []mirroring.Mirror{{Groups: mirroring.Groups{Unserved: others}}}
		return err
	case c.Local.SyncGroups:
		resp.Mirrors = []mirroring.Mirror{{Groups: l.groups.Sync(ctx)}}
	case c.Action == mirroring.Verify:
		resp.Comparisons = l.verifyLed(ctx, c)
	case c.Action == mirroring.Recover:
		resp.Recoveries = l.planRecoveries(ctx, c)
	default:
		resp.Mirrors = []mirroring.Mirror{l.readiness(ctx, c.pattern, c.Action != mirroring.Describe)}
	}
	return nil
}

// An answer is one broker's response to a query.
type answer struct {
	mirroring.Response
	broker int32
	err    error
}

// ask sends a query to a broker, which may be this one.
func (m *Manager) ask(ctx context.Context, broker int32, r mirroring.Request) (resp mirroring.Response, err error) {
	img, _, _ := m.current()
	query := *r.Local
	query.Offset, r.Local = img.Offset, &query
	if broker == m.o.NodeID {
		resp = m.Serve(ctx, r)
	} else {
		resp, err = m.o.Peers.AskMirror(ctx, broker, r)
	}
	if err == nil && resp.Error != "" {
		err = errors.New(resp.Error)
	}
	return resp, err
}

// askAll sends a query to all brokers that are not fenced.
func (m *Manager) askAll(ctx context.Context, r mirroring.Request, q mirroring.Query) []answer {
	img, _, _ := m.current()
	brokers := activeBrokers(img)
	answers := make([]answer, len(brokers))
	r.Local = &q
	m.pool.Each(len(brokers), func(i int) {
		answers[i].broker = brokers[i]
		answers[i].Response, answers[i].err = m.ask(ctx, brokers[i], r)
	})
	return answers
}

// describe returns the status of the topics that a command selects. For the action Promote it has their open transactions.
func (l *link) describe(ctx context.Context, c command, action mirroring.Action) mirroring.Mirror {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	v := l.view.Load()
	return merge(v, c.pattern, l.m.askAll(ctx, mirroring.Request{Action: action, Name: l.name, Topics: c.Topics}, mirroring.Query{}))
}

func (m *Manager) list(ctx context.Context) []mirroring.Mirror {
	links := m.sortedLinks()
	list := make([]mirroring.Mirror, len(links))
	m.pool.Each(len(links), func(i int) {
		list[i] = links[i].describe(ctx, command{}, mirroring.Describe)
		list[i].Topics = nil
	})
	return list
}

// readOnlyTopics returns mirroring.Response.Copies.
func readOnlyTopics(links map[string]*link) map[string]string {
	copies := map[string]string{}
	for name, l := range links {
		for _, t := range l.view.Load().topics {
			if t.state.ReadOnly() {
				copies[t.Name] = name
			}
		}
	}
	return copies
}

// awaitBrokers waits briefly until all brokers have applied what this one has, so that the next command sees it on any of them.
func (m *Manager) awaitBrokers(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	m.askAll(ctx, mirroring.Request{Name: name}, mirroring.Query{Positions: []mirroring.Position{{}}})
}

func (l *link) pause(ctx context.Context, paused bool) error {
	if l.view.Load().Closed {
		return fmt.Errorf("mirror %s is promoted, and copies nothing any more", l.name)
	}
	_, err := l.commit(ctx, mirrorstate.Change{Pause: &paused})
	if err == nil {
		l.m.awaitBrokers(ctx, l.name)
		l.logger.Info("changed a mirror", "paused", paused)
	}
	return err
}

func (l *link) delete(ctx context.Context, c command) (*mirroring.Deletion, error) {
	d := new(mirroring.Deletion)
	for _, t := range l.view.Load().topics {
		if t.state.ReadOnly() {
			d.Deleted = append(d.Deleted, t.Name)
		} else {
			d.Kept = append(d.Kept, t.Name)
		}
	}
	_, err := l.commit(ctx, mirrorstate.Change{Delete: &mirrorstate.Deletion{Topics: c.DeleteTopics}, ValidateOnly: !c.Execute})
	if err == nil && c.Execute {
		l.m.awaitBrokers(ctx, l.name)
		l.logger.Info("deleted a mirror", "deletedTopics", len(d.Deleted))
	}
	return d, err
}
