package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// readConfirmed is like read, but involves the active controller in two cases. "Not found" must account for all acknowledged writes,
// because clients do not retry after it. And the progress must cover an ID before a client can learn it.
func (s *Service) readConfirmed(ctx context.Context, c *call) (extension.RegistryResponse, error) {
	s.awaitCopy(ctx, c)
	before := s.view.Load().sequence()
	resp, err := s.read(ctx, c)
	missed := model.CodeOf(err).Status() == http.StatusNotFound
	if !missed && (err != nil || resp.Stale || c.route.flags&timeless != 0 || s.isRecorded()) {
		return resp, err
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	switch v, t, syncErr := s.catchUpConfirmed(limited); {
	case syncErr != nil && (missed || c.route.flags&writes != 0):
		return resp, unavailable(syncErr)
	case syncErr != nil:
		resp.Stale = true
	case missed && (v.sequence() != before || v.lossAt(t) != ""):
		return s.read(ctx, c)
	}
	return resp, err
}

// sequence returns the number of gregor's last write in the state.
func (v *view) sequence() int64 {
	c, _ := v.state.Checkpoint()
	return c.Sequence
}

// isRecorded reports whether this broker's metadata covers all writes that it has read. It need not cover those of a mirror.
func (s *Service) isRecorded() bool {
	t, _ := s.node.Topic()
	return t.Mirror != "" || s.view.Load().sequence() <= t.Progress.Sequence
}

var errReplaced = errors.New("the leader of " + topic.Schemas + " that this broker knows lacks the last writes")

// catchUpConfirmed is like catchUp, but also works if the leader does not know yet that it has been replaced. It brings the progress
// up to date too.
func (s *Service) catchUpConfirmed(ctx context.Context) (*view, host.Topic, error) {
	v, t, err := s.catchUp(ctx)
	if err != nil || !t.Owned || v.lossAt(t) != "" {
		return v, t, err
	}
	stored, err := s.node.StoreProgress(ctx, progressOf(t, v.state))
	if err != nil {
		return nil, t, fmt.Errorf("the active controller is unavailable: %w", err)
	}
	delay := backoff.Exponential(retryMin, retryMax)
	for err == nil && v.sequence() < stored.Sequence && v.lossAt(t) == "" {
		if delay.Wait(ctx) != nil {
			return nil, t, errReplaced
		}
		v, t, err = s.catchUp(ctx)
	}
	return v, t, err
}
