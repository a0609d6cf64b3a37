package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	registerInterval = 1500 * time.Millisecond // at most, for each broker
	sharedSubjects   = 3
)

var (
	schemasPartition = topic.Partition{Topic: topic.Schemas}

	// schemaName matches the value that identifies a schema, in a response or in a record of _schemas.
	schemaName = regexp.MustCompile(schemasPartition.String() + `#\d+`)
)

// A registration is a schema and the ID that the registry has returned for it.
type registration struct {
	name    value
	subject string
	id      int32
	sent    time.Time
}

func (g registration) String() string {
	return fmt.Sprintf("ID %d (%s, sent at %s)", g.id, g.name, g.sent.Format("04:05.000"))
}

// A finding is a response that contradicts a registration. The operator's goroutine decides whether it is a violation.
type finding struct {
	registration
	at     time.Time
	reused bool // the ID has another schema; otherwise it was not found
	detail string
}

// A schemaLedger records what the registry has promised. Any goroutine may call its methods.
type schemaLedger struct {
	// Only the operator's goroutine uses these fields.
	givenUp    map[value]bool // the schema is lost, and the operator has accepted that or has removed all evidence of it
	ambiguous  map[int32]bool // the cluster cannot know of the ID's first use, and may reuse it
	acceptedAt time.Time      // when the operator first accepted a loss since the last audit, or zero
	skippedAt  time.Time      // when the registry last skipped IDs by itself, as far as health has shown it
	damaged    bool           // the operator has damaged all replicas of _schemas since the last audit

	mu struct {
		sync.Mutex
		named         int
		registrations []registration // only appended to
		purged        map[value]bool // a hard delete was sent
		findings      []finding
	}
}

func newSchemaLedger() *schemaLedger {
	l := &schemaLedger{givenUp: map[value]bool{}, ambiguous: map[int32]bool{}}
	l.mu.purged = map[value]bool{}
	return l
}

// draft returns a registration for a schema that was never sent.
func (l *schemaLedger) draft(subject string) registration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.named++
	return registration{name: value(fmt.Sprint(schemasPartition, "#", l.mu.named)), subject: subject}
}

func (l *schemaLedger) add(g registration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, old := range l.mu.registrations {
		if old.id == g.id {
			l.mu.findings = append(l.mu.findings, finding{old, time.Now(), true, fmt.Sprintf("was returned for %s too", g.name)})
		}
	}
	l.mu.registrations = append(l.mu.registrations, g)
}

func (l *schemaLedger) registrations() []registration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.mu.registrations)
}

func (l *schemaLedger) purge(g registration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.purged[g.name] = true
}

func (l *schemaLedger) isPurged(g registration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.purged[g.name]
}

func (l *schemaLedger) report(f finding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.findings = append(l.mu.findings, f)
}

func (l *schemaLedger) takeFindings() (list []finding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list, l.mu.findings = l.mu.findings, nil
	return list
}

var errNotFound = errors.New("not found")

// callRegistry sends a request to the registry of a broker, and decodes the response into result. Any goroutine may call it.
func (r *run) callRegistry(n *node, method, target string, body, result any) error {
	c := peer.New(peer.Options{ClientID: "sim", Timeout: commandTimeout, Dial: func(ctx context.Context) (net.Conn, error) {
		return r.dial(ctx, "tcp", address(n.host, clientPort))
	}})
	defer c.Close()
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.RegistryTag, marshal(extension.RegistryRequest{Method: method, Target: target, Body: marshal(body)}))
	received, err := c.Request(r.ctx, req, 1)
	if err != nil {
		return err
	}
	encoded, found := extension.Find(&received.(*kmsg.DescribeClusterResponse).UnknownTags, extension.RegistryTag)
	if !found {
		return fmt.Errorf("%v has no registry", n)
	}
	var resp extension.RegistryResponse
	must(json.Unmarshal(encoded, &resp))
	switch resp.Status {
	case http.StatusOK:
		return json.Unmarshal(resp.Body, result)
	case http.StatusNotFound:
		return fmt.Errorf("%w on %v", errNotFound, n)
	}
	return fmt.Errorf("%v responds with %s", n, resp.Body)
}

func marshal(v any) []byte {
	b, err := json.Marshal(v)
	must(err)
	return b
}

// register sends a schema to a broker, and enters its ID in the ledger. All such schemas are compatible with each other.
func (r *run) register(n *node, g *registration) error {
	g.sent = time.Now()
	text := fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":"f","type":"string","default":%q}]}`, g.name)
	var result struct{ ID int32 }
	err := r.callRegistry(n, http.MethodPost, "/subjects/"+g.subject+"/versions", map[string]string{"schema": text}, &result)
	r.logger.Info("REGISTER", "at", n, "name", g.name, "id", result.ID, "err", err)
	if err == nil {
		g.id = result.ID
		r.schemas.add(*g)
	}
	return err
}

// lookUp returns nil if a broker serves the schema under its ID. It reports a finding if the broker has another schema or none.
func (r *run) lookUp(n *node, g registration) error {
	var result struct{ Schema string }
	err := r.callRegistry(n, http.MethodGet, fmt.Sprint("/schemas/ids/", g.id), nil, &result)
	switch name := value(schemaName.FindString(result.Schema)); {
	case errors.Is(err, errNotFound) && !r.schemas.isPurged(g):
		r.schemas.report(finding{g, time.Now(), false, "is " + err.Error()})
	case err == nil && name != g.name:
		err = fmt.Errorf("%w on %v, which returns %s", errNotFound, n, name)
		r.schemas.report(finding{g, time.Now(), true, "is " + err.Error()})
	}
	return err
}

// registerSchemas registers schemas on one broker until the run ends, and deletes some of them. It looks up each new ID on all
// brokers at once. It also looks up two earlier IDs, because a registry that accepts writes must not have lost any. It runs in a
// goroutine of its own.
func (r *run) registerSchemas(n *node, rng *rand.Rand) {
	for r.ctx.Err() == nil {
		g, deletes := r.schemas.draft(fmt.Sprint("shared", rng.IntN(sharedSubjects))), oneIn(rng, 4)
		if deletes {
			g.subject = fmt.Sprint("own", rng.Uint64())
		}
		earlier := r.schemas.registrations()
		for r.ctx.Err() == nil && r.register(n, &g) != nil {
			sleep(r.ctx, upTo(rng, registerInterval))
		}
		if g.id == 0 {
			return
		}
		for _, b := range r.brokers {
			r.running.Go(func() { _ = r.lookUp(b, g) }) // the broker may be unreachable
		}
		if len(earlier) > 0 {
			_, _ = r.lookUp(n, earlier[len(earlier)-1]), r.lookUp(n, pick(rng, earlier))
		}
		if deletes && r.callRegistry(n, http.MethodDelete, "/subjects/"+g.subject, nil, new(any)) == nil && oneIn(rng, 2) {
			r.schemas.purge(g)
			_ = r.callRegistry(n, http.MethodDelete, "/subjects/"+g.subject+"?permanent=true", nil, new(any)) // the ID stays retired either way
		}
		sleep(r.ctx, upTo(rng, registerInterval))
	}
}
