package undelete

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	// syncTimeout is how long a listing waits for the controller before it is marked as stale.
	syncTimeout = 2 * time.Second
	// surveyTimeout is how long an undelete waits for a broker's logs. It continues without them if other brokers have enough.
	surveyTimeout = 10 * time.Second
	// commandTimeout limits an undelete or a purge.
	commandTimeout = 30 * time.Second
)

var errNotListed = errors.New("it is not among the deleted topics: it has been undeleted or purged, or its grace period has ended")

// Serve executes a request. The caller has authorized it, except for undeletion.Request.AllowWiderAccess.
func (k *Keeper) Serve(ctx context.Context, by security.Caller, r undeletion.Request) (response undeletion.Response) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var err error
	switch r.Action {
	case undeletion.List:
		response.Listing, err = k.list(ctx)
	case undeletion.Undelete:
		response.Undeleted, err = k.undelete(ctx, by, &r)
	case undeletion.Purge:
		err = k.purge(ctx, by, &r)
	case undeletion.Survey:
		response.Logs, err = k.describeLogs(ctx, &r)
	case undeletion.ListRecords:
		response, err = k.listRecords(ctx)
	case undeletion.UndeleteRecords:
		response, err = k.undeleteRecords(ctx, by, &r)
	case undeletion.PurgeRecords:
		response, err = k.purgeRecords(ctx, by, &r)
	case undeletion.SurveyRecords:
		response.Records, err = k.surveyRecords(ctx, &r)
	case undeletion.SurveySettings:
		response.Settings, err = k.describeSettings(ctx, &r)
	case undeletion.ConfirmChange:
		err = k.confirmChange(ctx, &r)
	default:
		err = fmt.Errorf("broker %d does not know the action %.40q; upgrade it", k.o.NodeID, r.Action)
	}
	if err != nil {
		return undeletion.Response{Error: err.Error()}
	}
	return response
}

// current returns an applied image that has all changes from before the call.
func (k *Keeper) current(ctx context.Context) (*metadata.Image, error) {
	result, err := k.change(ctx, undeletestate.Change{Kind: undeletestate.Sync})
	if err != nil {
		return nil, err
	}
	return k.awaitApplied(ctx, result.Offset)
}

func (k *Keeper) list(ctx context.Context) (*undeletion.Listing, error) {
	l := &undeletion.Listing{Topics: []undeletion.Topic{}}
	limited, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	img, err := k.current(limited)
	if err != nil {
		l.Stale = err.Error()
		if img, err = k.awaitApplied(ctx, -1); err != nil {
			return nil, err
		}
	}
	if _, err := undeletestate.Grace(img, nil); err != nil {
		l.Disabled = err.Error()
	}
	for _, t := range k.listOf(img).topics {
		l.Topics = append(l.Topics, undeletion.Topic{
			Name: t.Name, ID: t.ID, Partitions: t.Partitions, Deleted: time.UnixMilli(t.Deleted).UTC(), Expires: time.UnixMilli(t.Expires).UTC(),
		})
	}
	slices.SortStableFunc(l.Topics, func(a, b undeletion.Topic) int { return strings.Compare(a.Name, b.Name) })
	return l, nil
}

// find returns the topic of a request. It compares the name too, because the request is authorized for that.
func (k *Keeper) find(ctx context.Context, r *undeletion.Request) (*metadata.Image, *undeletestate.Topic, error) {
	img, err := k.current(ctx)
	if err != nil {
		return nil, nil, err
	}
	t := undeletestate.TopicOf(img, r.ID)
	if t == nil || t.Name != r.Topic {
		return nil, nil, errNotListed
	}
	return img, t, nil
}

// purge succeeds if the topic's data has gone already.
func (k *Keeper) purge(ctx context.Context, by security.Caller, r *undeletion.Request) error {
	_, t, err := k.find(ctx, r)
	if err == nil {
		_, err = k.commit(ctx, undeletestate.Change{Kind: undeletestate.Purge, ID: t.ID, Deletion: t.Deletion})
	}
	switch {
	case errors.Is(err, rpc.ErrNoUndelete) && !undeletestate.IsDeleted(k.applied.Load(), r.ID): // such a controller keeps nothing
	case err != nil && err != errNotListed:
		return err
	case undeletestate.Holds(k.applied.Load(), r.ID):
		return errors.New("the topic with this ID is not deleted, or has another name")
	case t != nil:
		k.o.RecordChanges(ctx, audit.AuthorOf(by), audit.Change{Action: "deleted topic purged", Topic: t.Name, Item: "ID " + t.ID.String()})
	}
	return nil
}

// commit sends a change to the controller, and waits until this broker has applied it.
func (k *Keeper) commit(ctx context.Context, c undeletestate.Change) (undeletestate.Result, error) {
	result, err := k.change(ctx, c)
	if err == nil {
		_, err = k.awaitApplied(ctx, result.Offset)
	}
	if err != nil && result.Error == "" && !c.ValidateOnly {
		err = fmt.Errorf("%w; the change may still take effect, so check gregor topics list --deleted", err)
	}
	return result, err
}

func (k *Keeper) undelete(ctx context.Context, by security.Caller, r *undeletion.Request) (*undeletion.Undeleted, error) {
	img, t, err := k.find(ctx, r)
	if err == nil {
		err = k.checkReaders(img, t, by, r)
	}
	if err != nil {
		return nil, err
	}
	surveys := k.survey(ctx, img, t)
	warnings := k.checkRemote(t, surveys)
	result, err := k.commit(ctx, undeletestate.Change{
		Kind: undeletestate.Undelete, ID: t.ID, Deletion: t.Deletion, Name: r.As, Surveys: surveys, ValidateOnly: r.ValidateOnly,
	})
	if err != nil {
		return nil, err
	}
	if live := k.applied.Load().TopicByID(t.ID); result.Unlisted && live != nil {
		return nil, fmt.Errorf("it has just been undeleted as %s", live.Name)
	}
	if result.Undeleted == nil {
		return nil, errNotListed
	}
	result.Undeleted.Warnings = append(result.Undeleted.Warnings, warnings...)
	if !r.ValidateOnly {
		k.o.RecordChanges(ctx, audit.AuthorOf(by), describeUndeletion(t, r.As)...)
		if w := result.Undeleted.Warnings; len(w) > 0 {
			k.o.Logger.Info("a topic was undeleted with warnings", "topic", r.As, "warnings", w)
		}
	}
	return result.Undeleted, nil
}

// survey collects the logs of a deleted topic from the active brokers that respond.
func (k *Keeper) survey(ctx context.Context, img *metadata.Image, t *undeletestate.Topic) (list []undeletestate.Survey) {
	request := undeletion.Request{Action: undeletion.Survey, Topic: t.Name, ID: t.ID, Deletion: t.Deletion}
	for _, a := range k.askAll(ctx, img, request) {
		if a.err != nil {
			k.o.Logger.Warn("cannot find out which logs of a deleted topic a broker has", "topic", t.Name, "broker", a.broker.ID, "err", a.err)
			continue
		}
		list = append(list, undeletestate.Survey{Broker: a.broker.ID, BrokerEpoch: a.broker.Epoch, Logs: a.Logs})
	}
	return list
}

// A brokerResponse has the response of one broker, or why it has none.
type brokerResponse struct {
	undeletion.Response
	broker *metadata.Broker
	err    error
}

// askAll sends a request to all active brokers, including this one.
func (k *Keeper) askAll(ctx context.Context, img *metadata.Image, r undeletion.Request) (list []*brokerResponse) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var requests sync.WaitGroup
	for _, b := range img.Brokers() {
		if !b.Active() {
			continue
		}
		a := &brokerResponse{broker: b}
		list = append(list, a)
		requests.Go(func() {
			if b.ID == k.o.NodeID {
				a.Response = k.Serve(ctx, security.Caller{}, r)
			} else {
				a.Response, a.err = k.o.Peers.AskDeleted(ctx, b.ID, r)
			}
			if a.Error != "" {
				a.err = errors.New(a.Error)
			}
		})
	}
	requests.Wait()
	return list
}

// describeLogs lists this broker's logs of a deleted topic, except those whose files have changed since the deletion.
func (k *Keeper) describeLogs(ctx context.Context, r *undeletion.Request) (list []undeletion.Log, _ error) {
	if _, err := k.awaitApplied(ctx, r.Deletion); err != nil {
		return nil, err
	}
	for _, log := range k.o.Logs.KeptLogs() {
		if log.TopicID != r.ID {
			continue
		}
		if err := k.o.Logs.CheckKept(log); err != nil {
			k.o.Logger.Warn("the log of a deleted topic is not intact, so an undelete does not rely on it", "dir", log.Path, "err", err)
			continue
		}
		_, dir := log.LogDir()
		list = append(list, undeletion.Log{
			Partition: log.Partition, Directory: dir, ClosedIn: log.ClosedIn, LastEpoch: log.LastEpoch,
			Start: log.LogStart, HighWatermark: log.HighWatermark, End: log.End, OpenProducers: log.OpenProducers,
		})
	}
	return list, nil
}

// describeUndeletion has a change for each name, so that the history of either topic shows it.
func describeUndeletion(t *undeletestate.Topic, as string) []audit.Change {
	changes := []audit.Change{{Action: "topic undeleted", Topic: as, Item: "ID " + t.ID.String()}}
	if as != t.Name {
		changes = append(changes, audit.Change{Action: "topic undeleted under another name", Topic: t.Name, Item: changes[0].Item})
	}
	return changes
}
