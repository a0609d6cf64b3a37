package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/registry/work"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// payloadMax limits a key or value that is decoded, because a small compressed batch can hold a huge one.
const payloadMax = 16 << 20

// ordinarySteps are the steps for each byte of a payload that need no turn, so that ordinary batches are validated in parallel.
const ordinarySteps = 8

// Validate implements host.Registry. A rejection because of an unknown or unregistered schema stands only after this broker has
// caught up, because the producer may have registered the schema a moment ago on another one.
func (s *Service) Validate(ctx context.Context, topic string, rules record.SchemaRules, set []byte, appendChecked func(record.Checker) error) error {
	s.Start()
	attempt := func(state *store.State) (missed bool, err error) {
		valid := 0 // the records that earlier turns have checked
		err = s.pool.Do(ctx, work.User{Name: topic}, func(task *work.Task) error {
			c := &checker{registry: model.Registry{State: state, Compiler: model.Compiler{Task: task}}, topic: topic, rules: rules}
			c.budget.Account = task
			defer func() { missed = c.missed }()
			if !task.HasTurn() {
				return appendChecked(c)
			}
			result := c.checkFrom(set, valid) // an append holds locks that must not wait for long work, and a turn must not wait for the disk
			valid = result.valid
			task.Release()
			if task.Err() != nil {
				return task.Err()
			}
			return appendChecked(result)
		})
		switch {
		case errors.Is(err, work.ErrBusy):
			return false, fmt.Errorf("%w: %v", host.ErrNotCurrent, err)
		case errors.Is(err, schema.ErrLimit):
			missed, err = false, fmt.Errorf("%w: the batch cannot be validated: %v", record.ErrInvalidRecord, err)
		}
		if !missed && errors.Is(err, record.ErrInvalidRecord) {
			s.rejected.Add(1)
		}
		return missed, err
	}
	if state := s.view.Load().served; state != nil {
		if missed, err := attempt(state); !missed {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	v, t, err := s.catchUpConfirmed(limited)
	if err != nil {
		return fmt.Errorf("%w: %v", host.ErrNotCurrent, err)
	}
	state, loss := v.state, v.lossAt(t)
	if loss != "" {
		state = v.served
	}
	missed, err := attempt(state)
	switch {
	case missed && loss != "":
		return fmt.Errorf("%w: %v", host.ErrNotCurrent, lossProblem(loss).Cause)
	case missed:
		s.rejected.Add(1)
	}
	return err
}

// A checker implements record.Checker for one batch.
type checker struct {
	registry model.Registry
	topic    string
	rules    record.SchemaRules
	missed   bool // a record was rejected for a reason that a newer state may not have

	last    [2]admitted // for keys and values
	scratch [schema.PrefixMax]byte
	indexes []int
	budget  schema.Budget
}

// An admitted is a schema that the topic accepts.
type admitted struct {
	id       schema.Identifier
	version  *store.Version
	compiled schema.Compiled // nil if only the ID is checked
	name     string          // the record name for which it was admitted, if the strategy uses one
}

// A part is the key or the value of records.
type part struct {
	index        int
	name, header string
}

var keys, values = part{0, "key", schema.KeyHeader}, part{1, "value", schema.ValueHeader}

// Check implements record.Checker. Null keys and values pass.
func (c *checker) Check(r *record.Reader) error {
	if err := c.registry.Compiler.Err(); err != nil {
		return err
	}
	if c.rules.Key != record.Unchecked && !r.Key.IsNull() {
		if err := c.check(r, &keys, r.Key, c.rules.Key); err != nil {
			return err
		}
	}
	if c.rules.Value != record.Unchecked && !r.Value.IsNull() {
		return c.check(r, &values, r.Value, c.rules.Value)
	}
	return nil
}

// A verdict implements record.Checker for a set that has been checked. It rejects one record, unless err is nil.
type verdict struct {
	valid int // the records before that one
	err   error
}

func (v *verdict) Accepts() []byte { return nil }

func (v *verdict) Check(*record.Reader) error {
	v.valid--
	if v.valid == -1 {
		return v.err
	}
	return nil
}

// checkFrom checks the records from an index to the first invalid one, or to the end of the turn.
// The append rejects a set that cannot be read.
func (c *checker) checkFrom(set []byte, from int) *verdict {
	v, r := new(verdict), new(record.Reader)
	for b, err := range record.Batches(set) {
		if err == nil {
			err = c.checkBatch(r, b, from, &v.valid)
		}
		if err != nil {
			v.err = err
			break
		}
	}
	return v
}

func (c *checker) checkBatch(r *record.Reader, b record.Batch, from int, valid *int) error {
	r.Open(b)
	defer r.Close()
	for ; r.Next(); *valid++ {
		if *valid < from {
			continue
		}
		if err := c.registry.Compiler.Yield(); err != nil {
			return err
		}
		if err := c.Check(r); err != nil {
			return err
		}
	}
	return r.Err()
}

// Accepts implements record.Checker. If only the value's ID decides, the ID that was admitted last is admitted again.
func (c *checker) Accepts() []byte {
	last := c.last[values.index].id.ID
	if last == 0 || c.rules != (record.SchemaRules{Value: record.TopicName}) {
		return nil
	}
	return schema.AppendID(c.scratch[:0], last)
}

func (c *checker) check(r *record.Reader, p *part, field record.Field, strategy record.SubjectStrategy) (err error) {
	var id schema.Identifier
	prefix, inHeader := r.AppendHeader(c.scratch[:0], p.header)
	var rest []byte
	var ok bool
	if inHeader {
		id, rest, ok = schema.CutHeader(prefix)
	} else {
		prefix = field.Head(c.scratch[:0])
		id.ID, rest, ok = schema.CutID(prefix)
	}
	if !ok {
		return fmt.Errorf("the %s has no schema ID: it must start with the byte 0 and the ID, or the record must have a valid header %s", p.name, p.header)
	}
	known := &c.last[p.index]
	if known.version == nil || known.id != id {
		if err := c.find(known, id, p, strategy); err != nil {
			return fmt.Errorf("the %s names the schema with the %v, %w", p.name, id, err)
		}
	}
	if known.compiled == nil {
		return nil
	}
	if known.version.Type == schema.Protobuf {
		if c.indexes, rest, err = schema.CutIndexes(c.indexes[:0], rest); err != nil {
			return fmt.Errorf("the %s has %w", p.name, err)
		}
	}
	if strategy != record.TopicName {
		if err := c.admitRecordName(known, strategy); err != nil {
			return fmt.Errorf("the %s names the schema with the %v, %w", p.name, id, err)
		}
	}
	switch {
	case !c.rules.Payload:
		return nil
	case field.Len() > payloadMax:
		return fmt.Errorf("the %s has %d bytes, and payloads are validated only up to %d", p.name, field.Len(), payloadMax)
	}
	task := c.registry.Compiler.Task
	defer task.Rewind(task.Mark())
	task.Allow(ordinarySteps * field.Len())
	c.budget.Reset(schema.PayloadSteps(field.Len()))
	if field.Len() > largeMessage && !c.budget.Take(field.Len()) { // it may have to be decompressed
		return c.budget.Err()
	}
	payload := field.Bytes()
	if !inHeader {
		payload = payload[len(prefix)-len(rest):]
	}
	err = known.compiled.Check(c.indexes, payload, &c.budget)
	if err := cmp.Or(task.Err(), err); err != nil {
		return fmt.Errorf("the %s does not match its schema with the %v: %w", p.name, id, err)
	}
	return nil
}

// holders returns the versions of the default context with an ID or a GUID.
func (c *checker) holders(id schema.Identifier) (holders []*store.Version) {
	state := c.registry.State
	if id.ID > 0 {
		return state.Holders(store.DefaultContext, id.ID)
	}
	for _, found := range state.WithGUID(store.DefaultContext, id.GUID) {
		holders = append(holders, state.Holders(store.DefaultContext, found.ID)...)
	}
	return holders
}

// find sets a to the schema that id names.
func (c *checker) find(a *admitted, id schema.Identifier, p *part, strategy record.SubjectStrategy) (err error) {
	*a = admitted{}
	holders := c.holders(id)
	if len(holders) == 0 {
		c.missed = true
		return errors.New("which is not in the registry")
	}
	found := admitted{id: id, version: holders[0]}
	if strategy == record.TopicName {
		if err := c.checkSubject(holders, schema.SubjectOf(c.topic, p.name)); err != nil {
			return err
		}
	}
	if strategy != record.TopicName || c.rules.Payload {
		if found.compiled, err = c.registry.Compiler.Stored(c.registry.State, found.version); err != nil {
			return fmt.Errorf("which is invalid: %.300v", err)
		}
	}
	*a = found
	return nil
}

func (c *checker) admitRecordName(a *admitted, strategy record.SubjectStrategy) error {
	name := a.compiled.RecordName(c.indexes)
	switch {
	case name == "":
		return errors.New("which has no record name")
	case name == a.name:
		return nil
	}
	subject := name
	if strategy == record.TopicRecordName {
		subject = schema.SubjectOf(c.topic, name)
	}
	err := c.checkSubject(c.holders(a.id), subject)
	if err == nil {
		a.name = name
	}
	return err
}

func (c *checker) checkSubject(holders []*store.Version, subject string) error {
	subject, deleted := c.registry.Resolve(subject), false
	for _, v := range holders {
		if v.Subject == subject && !v.Deleted {
			return nil
		}
		deleted = deleted || v.Subject == subject
	}
	if deleted && c.hasLiveEquivalent(subject, holders[0]) {
		return nil
	}
	c.missed = true
	if deleted {
		return fmt.Errorf("which was deleted from the subject %.300s", subject)
	}
	return fmt.Errorf("which is not registered under the subject %.300s", subject)
}

// hasLiveEquivalent reports whether a subject has the schema of v under another ID, as after it was lost, registered again and restored.
func (c *checker) hasLiveEquivalent(subject string, v *store.Version) bool {
	return slices.ContainsFunc(c.registry.State.Versions(subject), func(other *store.Version) bool { return !other.Deleted && other.Equal(&v.Content) })
}
