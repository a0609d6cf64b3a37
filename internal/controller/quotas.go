package controller

import (
	"context"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/quota"
)

// A QuotaChange atomically sets and removes quotas of one entity.
type QuotaChange struct {
	Entity     []metadata.EntityData
	Ops        []QuotaOp
	Unresolved bool // the entity is an ip that is neither an address nor a resolvable host name
}

// A QuotaOp sets or removes one quota.
type QuotaOp struct {
	Key    string
	Value  float64
	Remove bool
}

// AlterClientQuotas applies quota changes and returns an error (or nil) for each. An entity that occurs twice is not
// changed. (Kafka class ClientQuotaControlManager.)
func (c *Controller) AlterClientQuotas(ctx context.Context, list []QuotaChange, validateOnly bool) ([]error, error) {
	return c.decideWithinMemory(ctx, validateOnly,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, []error, error) {
			return alterClientQuotas(img, list)
		})
}

func alterClientQuotas(img *metadata.Image, list []QuotaChange) (records []metadata.Record, errs []error, _ error) {
	if len(list) > recordsMax {
		return nil, nil, tooMany()
	}
	count := map[metadata.QuotaKey]int{}
	for _, c := range list {
		count[metadata.QuotaKeyOf(c.Entity)]++
	}
	errs = make([]error, len(list))
	mirrors := mirrorstate.Names(img)
	for i, c := range list {
		key := metadata.QuotaKeyOf(c.Entity)
		errs[i] = c.check()
		if count[key] > 1 {
			errs[i] = reject(InvalidRequest, "Ignoring duplicate entity %.200s", quota.EntityOf(c.Entity))
		}
		if errs[i] == nil {
			records = append(records, c.records(img.ClientQuota(key))...)
			records = append(records, localQuotas(img, mirrors, c)...)
		}
	}
	if len(records) > recordsMax {
		return nil, nil, tooMany()
	}
	return records, errs, nil
}

// records returns one record for each operation that changes a value.
func (c *QuotaChange) records(before *metadata.ClientQuota) (records []metadata.Record) {
	if before == nil {
		before = new(metadata.ClientQuota)
	}
	for _, op := range c.Ops {
		switch value, isSet := before.Limits[op.Key]; {
		case op.Remove && isSet:
			records = append(records, &metadata.ClientQuotaRecord{Entity: c.Entity, Key: op.Key, Remove: true})
		case !op.Remove && value != op.Value:
			records = append(records, &metadata.ClientQuotaRecord{Entity: c.Entity, Key: op.Key, Value: op.Value})
		}
	}
	return records
}

func (c *QuotaChange) check() error {
	if err := c.checkEntity(); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, op := range c.Ops {
		if seen[op.Key] {
			return reject(InvalidRequest, "Duplicate quota key %.200s", op.Key)
		}
		seen[op.Key] = true
		if err := op.check(c.Entity[0].EntityType == quota.IP); err != nil {
			return err
		}
	}
	return nil
}

func (c *QuotaChange) checkEntity() error {
	var types []string
	for _, e := range c.Entity {
		switch t := e.EntityType; {
		case t != quota.User && t != quota.ClientID && t != quota.IP:
			return reject(InvalidRequest, "Unhandled client quota entity type: %.200s", t)
		case slices.Contains(types, t):
			return reject(InvalidRequest, "Invalid client quota entity, duplicate entity entry %s", t)
		case e.EntityName != nil && *e.EntityName == "":
			return reject(InvalidRequest, "Empty %s not supported", t)
		case e.EntityName != nil && len(*e.EntityName) > math.MaxInt16: // Kafka could not read the record
			return reject(InvalidRequest, "the %s name has %d bytes: want at most %d",
				t, len(*e.EntityName), math.MaxInt16)
		}
		types = append(types, e.EntityType)
	}
	switch {
	case len(types) == 0:
		return reject(InvalidRequest, "Invalid empty client quota entity")
	case len(types) > 1 && slices.Contains(types, quota.IP):
		return reject(InvalidRequest,
			"Invalid quota entity combination, IP entity should not be combined with User or ClientId")
	case c.Unresolved:
		return reject(InvalidRequest, "%.200s is not a valid IP or resolvable host.", quota.EntityOf(c.Entity).IP.Text)
	}
	return nil
}

func (op *QuotaOp) check(ofIP bool) error {
	switch kind, known := quota.KindOf(op.Key); {
	case op.Remove:
		// Any key may be removed.
	case !known || ofIP != (kind == quota.Connection):
		// An IP entity has only the connection quota, and no other entity has that one.
		return reject(InvalidRequest, "Invalid configuration key %.200s", op.Key)
	case op.Value <= 0 || math.IsNaN(op.Value):
		return reject(InvalidRequest, "Quota %s must be greater than 0", op.Key)
	case kind == quota.Request || kind == quota.Mutation:
		// These may have fractions. The others are integers in Kafka.
	case ofIP && op.Value > math.MaxInt32:
		return reject(InvalidRequest, "Proposed value for %s is too large for an INT.", op.Key)
	case op.Value > math.MaxInt64:
		return reject(InvalidRequest, "Proposed value for %s is too large for a LONG.", op.Key)
	case math.Mod(op.Value, 1) > 1e-6:
		return reject(InvalidRequest, "%s cannot be a fractional value.", op.Key)
	}
	return nil
}

type accountKey struct{}

// WithAccount returns a context that charges created and deleted partitions to an account (KIP-599). The charge is made
// on the Controller's goroutine, so that two requests cannot spend the same tokens.
func WithAccount(ctx context.Context, a *quota.Account) context.Context {
	return context.WithValue(ctx, accountKey{}, a)
}

// An allowance is the number of partitions that one decision may create or delete. A nil allowance is unlimited.
type allowance struct {
	tokens   float64
	used     int
	exceeded bool
}

// use charges the partitions of one topic. It fails only if the allowance is already exceeded, so one topic of any size
// can overdraw it.
func (a *allowance) use(partitions int) error {
	switch {
	case a == nil:
	case float64(a.used) > a.tokens:
		a.exceeded = true
		return reject(ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
	default:
		a.used += partitions
	}
	return nil
}
