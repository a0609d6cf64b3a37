package registry

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/registry/work"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// readTimeout is how long a read waits for the leader. That covers the failover of a silent one.
	readTimeout = 4 * time.Second

	bodyMax     = 4 << 20 // a schema of the largest size, with escapes
	responseMax = 32 << 20
)

// Serve implements host.Registry. A large request does not wait for memory, because it already holds some that producers need.
func (s *Service) Serve(ctx context.Context, caller security.Caller, r extension.RegistryRequest) (resp extension.RegistryResponse) {
	switch size := int64(len(r.Body)); {
	case size <= largeMessage:
		resp = s.respond(ctx, caller, r)
	case s.relayed.TryAcquire(userOf(caller), size):
		defer s.relayed.Release(userOf(caller), size)
		resp = s.respond(ctx, caller, r)
	default:
		resp = errorResponse(errBusy)
		resp.Moved = true // the sender tries again
	}
	if r.Principal == "" { // the forwarding broker counts it
		s.count(resp.Status)
	}
	return resp
}

func (s *Service) respond(ctx context.Context, caller security.Caller, r extension.RegistryRequest) extension.RegistryResponse {
	s.Start()
	resp, err := s.serve(ctx, caller, r)
	if err != nil {
		resp = errorResponse(err)
	}
	resp.Moved = resp.Moved && r.Principal != "" // route has already tried for long enough
	return resp
}

func (s *Service) count(status int) {
	if 0 <= status && status < len(s.statuses) {
		s.statuses[status].Add(1)
	}
}

func errorResponse(err error) extension.RegistryResponse {
	code := model.CodeOf(err)
	body, _ := json.Marshal(struct { // old Java clients fail on a third member
		Code    model.Code `json:"error_code"`
		Message string     `json:"message"`
	}{code, err.Error()})
	return extension.RegistryResponse{Status: code.Status(), Body: body, Moved: errors.Is(err, errMoved)}
}

func success(body []byte) extension.RegistryResponse {
	if body == nil {
		return extension.RegistryResponse{Status: http.StatusNoContent}
	}
	return extension.RegistryResponse{Status: http.StatusOK, Body: body}
}

func (s *Service) serve(ctx context.Context, caller security.Caller, r extension.RegistryRequest) (resp extension.RegistryResponse, err error) {
	c := &call{service: s, caller: caller, json: r.Body}
	if err := c.match(r.Method, r.Target); err != nil {
		return resp, err
	}
	if len(r.Body) > bodyMax {
		return resp, errBodyTooLarge
	}
	if err := c.authorize(); err != nil { // before the body is parsed
		return resp, err
	}
	if c.route.flags&readsFirst != 0 && r.Principal == "" || c.route.flags&writes == 0 {
		resp, err = s.readConfirmed(ctx, c)
		if !errors.Is(err, errNeedsWrite) {
			return resp, err
		}
	}
	if s.node.ReadOnly {
		return resp, model.Errorf(model.NotPermitted, "This broker is read-only (gregor serve --read-only).")
	}
	return s.route(ctx, c, r)
}

// read runs a call on this broker's state. If the leader cannot confirm that the state is current, a result is marked as stale, and
// an error may be due to that. So may a schema of another context, which is then not returned, because clients cache it.
func (s *Service) read(ctx context.Context, c *call) (resp extension.RegistryResponse, _ error) {
	run := func(state *store.State) (body []byte, _ model.Guess, err error) {
		t, _ := s.node.Topic()
		r := &model.Registry{State: state, Progress: t.Progress}
		err = c.withTask(ctx, func(task *work.Task) (err error) {
			body, err = c.runIn(task, r, nil)
			return err
		})
		return body, r.Guess, err
	}
	v := s.view.Load()
	timeless := c.route.flags&timeless != 0
	if v.served != nil && (timeless || v.failure != nil) {
		body, guess, err := run(v.served)
		if final := timeless && guess == model.NoGuess; err == nil && (final || v.failure != nil && guess != model.GuessedOther) {
			resp = success(body)
			resp.Stale = !final
			return resp, nil
		}
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	current, t, syncErr := s.catchUp(limited)
	if v = s.view.Load(); v.served == nil {
		return resp, unavailable(syncErr)
	}
	state, loss := v.served, ""
	if syncErr == nil {
		if loss = current.lossAt(t); loss == "" {
			state = current.state
		}
	}
	body, guess, err := run(state)
	switch code := model.CodeOf(err); {
	case code.Status() != http.StatusNotFound && code != model.InvalidSchema && guess != model.GuessedOther:
	case syncErr != nil:
		err = unavailable(syncErr)
	case loss != "":
		err = lossError(loss)
	}
	resp = success(body)
	resp.Stale = syncErr != nil || loss != ""
	return resp, err
}

// route executes a write on the leader. It repeats the write after a failover, unless that could delete more than was asked for.
func (s *Service) route(ctx context.Context, c *call, r extension.RegistryRequest) (resp extension.RegistryResponse, err error) {
	if r.Principal != "" {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout-time.Second) // so that the other broker gets the reason
		defer cancel()
		return s.execute(ctx, c)
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	r.Principal, r.Address = string(c.caller.Principal), c.caller.Addr.String()
	delay := backoff.Exponential(retryMin, retryMax)
	for {
		t, changed := s.node.Topic()
		if t.Leader == s.node.ID || t.ID.IsZero() {
			resp, err = s.execute(ctx, c)
		} else {
			resp, err = s.forward(ctx, r)
		}
		_, unknown := errors.AsType[unknownOutcome](err)
		if !resp.Moved && !errors.Is(err, errMoved) && (!unknown || r.Method == http.MethodDelete) {
			return resp, err
		}
		pause(ctx, changed, delay.Next())
		if ctx.Err() != nil {
			return resp, err
		}
	}
}

func (s *Service) execute(ctx context.Context, c *call) (extension.RegistryResponse, error) {
	var body []byte
	var changed bool
	decide := func(task *work.Task, r *model.Registry, change *store.Change, loss string) (err error) {
		defer task.Release()
		c.loss = loss
		body, err = c.runIn(task, r, change)
		changed = !change.IsEmpty()
		switch {
		case !changed && (err == nil || c.route.flags&endsLoss != 0):
		case loss != "" && c.route.flags&endsLoss == 0:
			return lossError(loss)
		case s.node.MayHaveGoneBack():
			return model.Errorf(model.StoreFailed, "The registry accepts no changes while the cluster appears to be rolled back or a copy; see gregor cluster health.")
		case err == nil && c.route.grows() && s.isFull(r.State):
			return model.Errorf(model.StoreFailed, "%v", s.fullProblem(r.State))
		}
		return err
	}
	err := c.withTask(ctx, func(task *work.Task) error {
		return s.write(ctx, func(r *model.Registry, change *store.Change, loss string) error { return decide(task, r, change, loss) })
	})
	if err == nil && changed {
		s.node.RecordChanges(ctx, audit.AuthorOf(c.caller), c.describe())
	}
	return success(body), err
}

func (s *Service) forward(ctx context.Context, r extension.RegistryRequest) (resp extension.RegistryResponse, err error) {
	_, t, err := s.catchUp(ctx) // a leader that does not respond to this has not seen the write
	switch {
	case err != nil:
		return resp, unavailable(err)
	case t.Leader == s.node.ID || t.ID.IsZero():
		return resp, errMoved
	}
	resp, err = s.node.Forward(ctx, t.Leader, r)
	switch {
	case errors.Is(err, host.ErrNoRegistry):
		return resp, model.Errorf(model.NoLeader, "The registry serves only reads, because broker %d leads %s, and %v.", t.Leader, topic.Schemas, err)
	case err != nil:
		return resp, unknownOutcome{err}
	}
	if now, _ := s.node.Topic(); resp.Status == http.StatusInternalServerError && now.Epoch != t.Epoch && r.Method != http.MethodDelete {
		resp.Moved = true
	}
	return resp, nil
}
