package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// The errors of the mirror operations that callers distinguish.
var (
	ErrNoMirroring = errors.New("the cluster does not support mirroring: its brokers run Apache Kafka or an earlier release of gregor")
	ErrNoMirror    = errors.New("no such mirror")
)

const (
	// mirrorResponseTimeout is twice the time for which a broker works on a request.
	mirrorResponseTimeout = 2 * time.Minute

	// promotionBackoff separates the requests for a promotion that has not finished.
	promotionBackoff = time.Second
)

// A mirrorError is the reason for which a broker has rejected a request.
type mirrorError struct {
	message  string
	notFound bool
}

func (e mirrorError) Error() string        { return e.message }
func (e mirrorError) Is(target error) bool { return e.notFound && target == ErrNoMirror }

// callMirrors sends a request once. If the broker rejects it, the response may still explain the error.
func (c *Client) callMirrors(ctx context.Context, r mirroring.Request) (response mirroring.Response, err error) {
	view := *c
	if !r.Action.Reads() { // franz-go would give up after ten seconds, and the request would delay the others on its connection
		if view.kafka, err = c.newKafkaClient(ctx, kgo.RequestTimeoutOverhead(mirrorResponseTimeout)); err != nil {
			return response, err
		}
		defer view.Close()
	}
	to, _, err := view.responsiveBroker(ctx)
	if err != nil {
		return response, err
	}
	r.Instance = c.mirror
	return sendToMirrors(ctx, to, r)
}

// PinMirror returns a view of c whose commands fail once the named mirror or its drill has been replaced by another.
func (c *Client) PinMirror(ctx context.Context, name string) (*Client, error) {
	resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.Copies, Name: name}) // no other broker has to respond
	view := *c
	view.mirror = resp.Instance
	return &view, err
}

func sendToMirrors(ctx context.Context, to promptBroker, r mirroring.Request) (response mirroring.Response, _ error) {
	req := taggedRequest{tag: extension.MirrorTag, body: r, subject: "mirrors", unsupported: ErrNoMirroring}
	if r.Execute {
		req.unanswered = WithUnknownOutcome
	}
	if err := req.send(ctx, to, &response); err != nil {
		return mirroring.Response{}, err
	}
	if response.Error != "" {
		return response, mirrorError{response.Error, response.NotFound}
	}
	return response, nil
}

// required returns the part of a response that an action must set, and an error if it is missing without a reason.
func required[T any](part *T, err error) (*T, error) {
	if part == nil && err == nil {
		err = errors.New("the broker's response about mirrors has no result")
	}
	return part, err
}

// ListMirrors returns the status of all mirrors, without their topics.
func (c *Client) ListMirrors(ctx context.Context) ([]mirroring.Mirror, error) {
	resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.List})
	return resp.Mirrors, err
}

// DescribeMirror returns the status of a mirror, with the topics that match a pattern. An empty pattern selects all.
func (c *Client) DescribeMirror(ctx context.Context, name, topics string) (m *mirroring.Mirror, _ error) {
	resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.Describe, Name: name, Topics: topics})
	if len(resp.Mirrors) > 0 {
		m = &resp.Mirrors[0]
	}
	return required(m, err)
}

// mirroredTopics returns the mirror of each read-only topic. It waits only briefly.
func (c *Client) mirroredTopics(ctx context.Context) (map[string]string, error) {
	ctx, cancel := c.step(ctx, promptTimeout)
	defer cancel()
	resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.Copies})
	return resp.Copies, err
}

// ExplainPolicyViolation adds the reason to a producer's POLICY_VIOLATION if the topic is a read-only copy, because franz-go drops
// the broker's message. If the user may not look at the mirrors, it names that reason as a possible one.
func (c *Client) ExplainPolicyViolation(ctx context.Context, topic string, violation error) error {
	copies, err := c.mirroredTopics(ctx)
	switch name := copies[topic]; {
	case name != "":
		return &BrokerError{kerr.PolicyViolation, fmt.Sprintf("the topic is a read-only copy in mirror %s; write to the source, or make it writable with \"gregor mirror promote %[1]s\"", name)}
	case err != nil && !errors.Is(err, ErrNoMirroring):
		return fmt.Errorf("%w\nthe topic may be a read-only copy in a mirror", violation)
	}
	return violation
}

// A MirrorPlan is the result of DefineMirror.
type MirrorPlan struct {
	Name       string               `json:"name"`
	Definition mirroring.Definition `json:"definition"`
	mirroring.Plan
	Executed bool `json:"executed"`
}

// DefineMirror creates or alters a mirror, as action says. Without execute it only plans that. The plan may come with an error.
func (c *Client) DefineMirror(ctx context.Context, action mirroring.Action, name string, d mirroring.Definition, execute bool) (*MirrorPlan, error) {
	resp, err := c.callMirrors(ctx, mirroring.Request{Action: action, Name: name, Definition: &d, Execute: execute})
	plan, err := required(resp.Plan, err)
	if plan == nil {
		return nil, err
	}
	d.DelayMs, plan.DelayMs = cmp.Or(plan.DelayMs, d.DelayMs), nil // the result has it once
	return &MirrorPlan{name, d, *plan, execute && err == nil && len(plan.Problems) == 0}, err
}

// PauseMirror pauses or resumes a mirror.
func (c *Client) PauseMirror(ctx context.Context, name string, paused bool) error {
	r := mirroring.Request{Action: mirroring.Resume, Name: name, Execute: true}
	if paused {
		r.Action = mirroring.Pause
	}
	_, err := c.callMirrors(ctx, r)
	return err
}

// A MirrorRecovery is the result of RecoverMirror.
type MirrorRecovery struct {
	Name       string               `json:"name"`
	Partitions []mirroring.Recovery `json:"partitions"`
	Executed   bool                 `json:"executed"`
}

// RecoverMirror lets the failed partitions of a mirror follow the source again. Without execute it only plans that.
func (c *Client) RecoverMirror(ctx context.Context, name, topics string, execute bool) (*MirrorRecovery, error) {
	resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.Recover, Name: name, Topics: topics, Execute: execute})
	if err != nil && resp.Recoveries == nil {
		return nil, err
	}
	return &MirrorRecovery{name, append([]mirroring.Recovery{}, resp.Recoveries...), execute && err == nil}, err
}

// A MirrorPromotion is the result of PlanPromotion and Promote.
type MirrorPromotion struct {
	Name     string `json:"name"`
	Failover bool   `json:"failover"`
	Drill    bool   `json:"drill,omitempty"`
	mirroring.Promotion
}

func (c *Client) callPromotion(ctx context.Context, r mirroring.Request) (*MirrorPromotion, error) {
	resp, err := c.callMirrors(ctx, r)
	p, err := required(resp.Promotion, err)
	if p == nil {
		return nil, err
	}
	return &MirrorPromotion{r.Name, r.Action != mirroring.Promote, r.Action == mirroring.Drill, *p}, err
}

// PlanPromotion returns what Promote would do.
func (c *Client) PlanPromotion(ctx context.Context, action mirroring.Action, name, topics string) (*MirrorPromotion, error) {
	return c.callPromotion(ctx, mirroring.Request{Action: action, Name: name, Topics: topics})
}

// Promote makes the topics of a mirror writable. The action is Promote, Failover, Drill or KeepDrill. It returns when the topics
// are writable or the broker reports obstacles, and calls unfinished after each other response.
func (c *Client) Promote(ctx context.Context, action mirroring.Action, name, topics string, unfinished func(*MirrorPromotion)) (*MirrorPromotion, error) {
	for {
		p, err := c.callPromotion(ctx, mirroring.Request{Action: action, Name: name, Topics: topics, Execute: true})
		if err != nil || p.Done || len(p.Obstacles) > 0 && !p.Failover {
			return p, err
		}
		unfinished(p)
		if err := backoff.Sleep(ctx, promotionBackoff); err != nil {
			return p, err
		}
	}
}

// A MirrorDrillEnd is the result of EndDrill.
type MirrorDrillEnd struct {
	Name string `json:"name"`
	mirroring.DrillEnd
}

// EndDrill undoes the drill of a mirror. Without execute it only plans that. Otherwise it returns when the topics are copies again,
// and calls unfinished after each earlier response.
func (c *Client) EndDrill(ctx context.Context, name string, execute bool, unfinished func(*MirrorDrillEnd)) (*MirrorDrillEnd, error) {
	result := &MirrorDrillEnd{Name: name}
	for {
		resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.EndDrill, Name: name, Execute: execute})
		e, err := required(resp.DrillEnd, err)
		if err != nil {
			return nil, err
		}
		if result.Restored != nil { // a later response omits the topics that are complete
			e.Restored = result.Restored
		}
		result.DrillEnd = *e
		if e.Done || !execute {
			return result, nil
		}
		unfinished(result)
		if err := backoff.Sleep(ctx, promotionBackoff); err != nil {
			return nil, err
		}
	}
}

// A MirrorDeletion is the result of DeleteMirror.
type MirrorDeletion struct {
	Name string `json:"name"`
	mirroring.Deletion
	Executed bool `json:"executed"`
}

// DeleteMirror deletes a mirror. It fails if a topic is not promoted, unless deleteTopics is set. Without execute it only plans that.
func (c *Client) DeleteMirror(ctx context.Context, name string, deleteTopics, execute bool) (*MirrorDeletion, error) {
	resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.Delete, Name: name, DeleteTopics: deleteTopics, Execute: execute})
	d, err := required(resp.Deletion, err)
	if err != nil {
		return nil, err
	}
	return &MirrorDeletion{name, *d, execute}, nil
}
