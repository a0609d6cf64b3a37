package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// The configs that throttle reassignments (KIP-73) and moves between log directories (KIP-113).
const (
	leaderRateKey       = "leader.replication.throttled.rate"
	followerRateKey     = "follower.replication.throttled.rate"
	leaderReplicasKey   = "leader.replication.throttled.replicas"
	followerReplicasKey = "follower.replication.throttled.replicas"

	// DirThrottleKey is the broker config that limits the rate of moves between log directories.
	DirThrottleKey = "replica.alter.log.dirs.io.max.bytes.per.second"
)

// restoreTimeout limits each step of restoring a throttle. The caller's context does not, because it may have ended.
const restoreTimeout = 5 * time.Second

// A ThrottleChange is a config that is changed while replicas move: a broker's rate, or a topic's list of throttled replicas.
type ThrottleChange struct {
	Resource ConfigResource `json:"resource"`
	Key      string         `json:"key"`
	Old      *string        `json:"old"`            // the resource's own value; nil if it has none or inherits one
	Value    string         `json:"value"`          // the rate, or the entries that are added to the list
	Kept     string         `json:"kept,omitempty"` // if not empty, the config is not changed, for this reason

	leftover bool // Old may be the rate of an interrupted command, so only the controller knows what to restore
}

func (t ThrottleChange) isList() bool { return t.Resource.Kind == TopicConfigs }

// String says what happens to the config during and after the moves.
func (t ThrottleChange) String() string {
	subject := t.Resource.String() + " " + t.Key
	switch {
	case t.Kept != "":
		return fmt.Sprintf("%s stays %s: %s", subject, *cmp.Or(t.Old, new("unchanged")), t.Kept)
	case t.leftover:
		return fmt.Sprintf("%s is %s instead of %s during the moves, and the cluster restores your own value afterwards", subject, t.Value, *t.Old)
	case t.isList():
		return fmt.Sprintf("%s also lists %s during the moves", subject, t.Value)
	}
	return fmt.Sprintf("%s is %s during the moves, and %s afterwards", subject, t.Value, *cmp.Or(t.Old, new("not set")))
}

// undoCommand returns the command with which an operator restores the config.
func (t ThrottleChange) undoCommand() string {
	switch {
	case t.isList():
		return fmt.Sprintf("gregor configs set %v %s-=%s", t.Resource, t.Key, t.Value)
	case t.Old == nil:
		return fmt.Sprintf("gregor configs delete %v %s", t.Resource, t.Key)
	}
	return fmt.Sprintf("gregor configs set %v %s=%s", t.Resource, t.Key, *t.Old)
}

// undo returns the edit that takes the change back, given the resource's present value. It returns false if nothing of the
// change is left, or if an operator has replaced it.
func (t ThrottleChange) undo(now *string) (ConfigEdit, bool) {
	remove := ConfigEdit{Key: t.Key, Op: kmsg.IncrementalAlterConfigOpDelete}
	switch {
	case now == nil:
		return remove, false
	case t.isList():
		subtract := ConfigEdit{t.Key, kmsg.IncrementalAlterConfigOpSubtract, t.Value}
		rest := config.SplitList(subtract.editList(now))
		listed, wasEmpty := len(rest) < len(config.SplitList(*now)), t.Old != nil && *t.Old == ""
		if len(rest) == 0 && !wasEmpty {
			return remove, listed
		}
		return subtract, listed
	case t.Old == nil:
		return remove, *now == t.Value
	}
	return ConfigEdit{Key: t.Key, Value: *t.Old}, *now == t.Value
}

// A throttledWork is a set of moves of either kind, as withThrottle needs to know it.
type throttledWork struct {
	wanted []ThrottleChange // without Old and Kept; empty for no throttle

	// running reports whether any of the work's moves is running, and returns the brokers on which any throttled move is.
	running func(context.Context) (own bool, busy map[int32]bool, _ error)
}

func rateChanges(broker int32, rate uint64, keys ...string) (list []ThrottleChange) {
	for _, key := range keys {
		list = append(list, ThrottleChange{Resource: ConfigResource{BrokerConfigs, strconv.Itoa(int(broker))}, Key: key, Value: strconv.FormatUint(rate, 10)})
	}
	return list
}

// planThrottle compares the wanted configs with the present ones.
//
// A config does not show that it is temporary. So while throttled moves run on a broker, its rate may be an
// operator's, or that of another or an interrupted command. The plan keeps such a rate, because restoring it later could make a
// temporary value permanent, and would prevent the other command from restoring the operator's. A repeated command
// may replace the rate of its own moves, if the controller remembers the operator's.
func (c *Client) planThrottle(ctx context.Context, w throttledWork) ([]ThrottleChange, error) {
	if len(w.wanted) == 0 {
		return nil, nil
	}
	own, busy, err := w.running(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the throttles: %w", err)
	}
	present, err := c.throttleConfigs(ctx, w.wanted)
	if err != nil {
		return nil, fmt.Errorf("read the throttles: %w", err)
	}
	mayReplace := own && remembersMoves(ctx, c.kafka)
	plan := slices.Clone(w.wanted)
	for i := range plan {
		t := &plan[i]
		var isSet bool
		t.Old, isSet = ownValue(*t, present)
		switch broker, _ := t.Resource.node(); {
		case isSet && t.Old == nil:
			t.Kept = "the broker hides its value, so it could not be restored"
		case t.isList() && len(t.Value) > math.MaxInt16 && (!isSet || *t.Old == ""):
			t.Value = "*" // the list would not fit in a config
		case t.isList() && isSet:
			listed := config.SplitList(*t.Old)
			t.Value = strings.Join(slices.DeleteFunc(config.SplitList(t.Value), func(entry string) bool { return slices.Contains(listed, entry) }), ",")
			if t.Value == "" || slices.Contains(listed, "*") {
				t.Kept = "it already includes the replicas that move"
			}
		case isSet && busy[broker] && mayReplace:
			t.leftover = true
		case isSet && busy[broker]:
			t.Kept = "running moves use it, so it may be the temporary rate of another or an interrupted command; `gregor configs set` changes it"
		}
	}
	return plan, nil
}

type resourceConfigs map[ConfigResource]map[string]Config

// throttleConfigs describes the configs of the changes. It leaves out the resources that fail. Each broker has its own request,
// so that one that is down does not hide the others.
func (c *Client) throttleConfigs(ctx context.Context, changes []ThrottleChange) (resourceConfigs, error) {
	present, keys := resourceConfigs{}, []string{leaderRateKey, followerRateKey, leaderReplicasKey, followerReplicasKey, DirThrottleKey}
	var mu sync.Mutex // guards present
	err := eachThrottleGroup(changes, func(resources []ConfigResource) error {
		described, err := describeConfigs(ctx, c.kafka, resources, keys)
		mu.Lock()
		defer mu.Unlock()
		for r, entries := range described {
			present[r] = map[string]Config{}
			for _, entry := range entries {
				present[r][entry.Name] = configOf(r.Kind, entry)
			}
		}
		return err
	})
	return present, err
}

// eachThrottleGroup calls do concurrently, once for each broker of the changes and once for all of their topics.
func eachThrottleGroup(changes []ThrottleChange, do func([]ConfigResource) error) error {
	groups, seen := map[string][]ConfigResource{}, map[ConfigResource]bool{}
	for _, t := range changes {
		group := t.Resource.String()
		if t.isList() {
			group = "topics"
		}
		if !seen[t.Resource] {
			groups[group], seen[t.Resource] = append(groups[group], t.Resource), true
		}
	}
	errs := make([]error, len(groups))
	var requests sync.WaitGroup
	for i, group := range slices.Sorted(maps.Keys(groups)) {
		requests.Go(func() {
			if err := do(groups[group]); err != nil {
				errs[i] = fmt.Errorf("%s: %w", group, err)
			}
		})
	}
	requests.Wait()
	return errors.Join(errs...)
}

// ownValue returns the value that the resource itself sets, as opposed to a cluster default or a static config.
func ownValue(t ThrottleChange, present resourceConfigs) (_ *string, isSet bool) {
	described := present[t.Resource][t.Key]
	if described.Origin != ConfigOrigin(t.Resource.Kind) {
		return nil, false
	}
	return described.Value, true
}

// throttleEdits are edits of throttle configs.
type throttleEdits struct {
	changes []ThrottleChange // name the resources
	present resourceConfigs
	edits   map[ConfigResource][]ConfigEdit

	// temporary lets the controller undo the edits after the moves. Edits that restore a value are temporary too, because that
	// value may be the leftover of an interrupted command.
	temporary bool
}

// editThrottles applies the edits, waits until the brokers know them, and returns the plans of the resources that it has changed.
func (c *Client) editThrottles(ctx context.Context, e throttleEdits) (map[ConfigResource]*ConfigPlan, error) {
	edited := map[ConfigResource]*ConfigPlan{}
	var mu sync.Mutex // guards edited
	err := eachThrottleGroup(e.changes, func(resources []ConfigResource) error {
		var plans []*ConfigPlan
		for _, r := range resources {
			plan, err := planConfigs(r, e.present[r], e.edits[r], true)
			if err != nil {
				return err
			}
			plan.temporary = e.temporary
			plans = append(plans, plan)
		}
		accepted, err := c.sendConfigs(ctx, plans, false)
		if len(accepted) > 0 {
			c.awaitConfigs(ctx, accepted[len(accepted)-1])
		}
		mu.Lock()
		defer mu.Unlock()
		for _, plan := range accepted {
			edited[plan.Resource] = plan
		}
		return err
	})
	return edited, err
}

// withThrottle sets the throttle of some moves, calls move, and restores the earlier configs. If move fails or ctx ends while
// the moves are running, they keep their throttle, and gregor's controller ends it after them. o.Notice learns what is set,
// what is restored, and how to restore the rest.
func (c *Client) withThrottle(ctx context.Context, w throttledWork, o ReassignOptions, move func() error) error {
	plan, err := c.planThrottle(ctx, w)
	if err != nil {
		return err
	}
	var changes []ThrottleChange
	edits := map[ConfigResource][]ConfigEdit{}
	for _, t := range plan {
		o.notice("throttle: " + t.String())
		edit := ConfigEdit{Key: t.Key, Value: t.Value}
		if t.isList() {
			edit.Op = kmsg.IncrementalAlterConfigOpAppend // keeps the entries that others add meanwhile
		}
		if t.Kept == "" {
			changes, edits[t.Resource] = append(changes, t), append(edits[t.Resource], edit)
		}
	}
	if len(changes) == 0 {
		return move()
	}
	present, err := c.throttleConfigs(ctx, changes)
	if err != nil {
		return fmt.Errorf("read the throttles: %w", err)
	}
	edited, err := c.editThrottles(ctx, throttleEdits{changes: changes, present: present, edits: edits, temporary: true})
	if err != nil {
		return errors.Join(fmt.Errorf("set the throttle: %w", err), c.restoreThrottle(ctx, changes, nil, o))
	}
	o.tracked = !slices.ContainsFunc(changes, func(t ThrottleChange) bool { return !edited[t.Resource].tracked })
	err = move()
	checking, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	own, busy, unknown := w.running(checking)
	if err != nil && (own || unknown != nil) {
		o.throttleRemains("the throttle stays for the moves that keep running", changes)
		return err
	}
	return errors.Join(err, c.restoreThrottle(ctx, changes, busy, o))
}

// restoreThrottle takes the changes back, except where an operator has replaced them. A busy broker keeps its rate if
// its other moves would otherwise lose their limit.
func (c *Client) restoreThrottle(ctx context.Context, changes []ThrottleChange, busy map[int32]bool, o ReassignOptions) error {
	reading, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	present, readErr := c.throttleConfigs(reading, changes)
	var undone, shared, failed []ThrottleChange
	edits := map[ConfigResource][]ConfigEdit{}
	for _, t := range changes {
		now, isSet := ownValue(t, present)
		if isSet && now == nil { // hidden by the broker
			now = &t.Value
		}
		edit, needed := t.undo(now)
		switch broker, isBroker := t.Resource.node(); {
		case t.leftover:
		case present[t.Resource] == nil && t.isList() && errors.Is(readErr, kerr.UnknownTopicOrPartition): // deleted meanwhile
		case present[t.Resource] == nil:
			failed = append(failed, t)
		case !needed && *cmp.Or(now, new("")) != *cmp.Or(t.Old, new("")):
			o.notice(fmt.Sprintf("throttle: %v %s was changed during the moves, and stays %s (it was %s before them)",
				t.Resource, t.Key, *cmp.Or(now, new("not set")), *cmp.Or(t.Old, new("not set"))))
		case !needed:
		case isBroker && busy[broker] && t.Old == nil:
			shared = append(shared, t)
		default:
			undone, edits[t.Resource] = append(undone, t), append(edits[t.Resource], edit)
		}
	}
	writing, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	edited, writeErr := c.editThrottles(writing, throttleEdits{changes: undone, present: present, edits: edits, temporary: true})
	for _, t := range undone {
		switch {
		case edited[t.Resource] == nil:
			failed = append(failed, t)
		case t.isList():
			o.notice(fmt.Sprintf("throttle: %v %s no longer lists %s", t.Resource, t.Key, t.Value))
		default:
			o.notice(fmt.Sprintf("throttle: %v %s is %s again", t.Resource, t.Key, *cmp.Or(t.Old, new("unset"))))
		}
	}
	o.throttleRemains("some rates stay, because other moves use them", shared)
	if len(failed) == 0 {
		return nil
	}
	o.throttleRemains("some throttle configs could not be restored yet", failed)
	if o.tracked {
		return nil
	}
	return fmt.Errorf("restore the throttles: %w", errors.Join(readErr, writeErr))
}

func (o ReassignOptions) notice(text string) {
	if o.Notice != nil {
		o.Notice(text)
	}
}

// throttleRemains reports changes that are left, if there are any, and the commands that take them back unless the cluster does.
func (o ReassignOptions) throttleRemains(heading string, changes []ThrottleChange) {
	switch {
	case len(changes) == 0:
		return
	case o.tracked:
		o.notice(heading + "; the cluster restores the earlier configs by itself when no move is running")
		return
	}
	o.notice(heading + "; when the moves are complete and the brokers respond, restore the earlier configs with:")
	for _, t := range changes {
		o.notice("  " + t.undoCommand())
	}
}
