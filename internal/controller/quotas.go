package controller

import (
	"context"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quota"
)

// A QuotaChange sets and removes quotas of one entity, all or none.
type QuotaChange struct {
	Entity     []metadata.EntityData
	Ops        []QuotaOp
	Unresolved bool // it is an ip that is no address, and no host that has one
}

// A QuotaOp sets or removes one quota.
type QuotaOp struct {
	Key    string
	Value  float64
	Remove bool
}

// AlterClientQuotas returns an error for each change. An entity that is there twice is not changed. (Kafka class ClientQuotaControlManager.)
func (c *Controller) AlterClientQuotas(ctx context.Context, list []QuotaChange, validateOnly bool) ([]error, error) {
	return decide(ctx, c, validateOnly, func(img *metadata.Image, _ given) ([]metadata.Record, []error, error) {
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
	for i, c := range list {
		key := metadata.QuotaKeyOf(c.Entity)
		if errs[i] = c.check(); count[key] > 1 {
			errs[i] = refuse(InvalidRequest, "Ignoring duplicate entity %.200s", quota.EntityOf(c.Entity))
		}
		if errs[i] == nil {
			records = append(records, c.records(img.ClientQuota(key))...)
		}
	}
	if len(records) > recordsMax {
		return nil, nil, tooMany()
	}
	return records, errs, nil
}

// records has one for each op that changes something.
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
			return refuse(InvalidRequest, "Duplicate quota key %.200s", op.Key)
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
			return refuse(InvalidRequest, "Unhandled client quota entity type: %.200s", t)
		case slices.Contains(types, t):
			return refuse(InvalidRequest, "Invalid client quota entity, duplicate entity entry %s", t)
		case e.EntityName != nil && *e.EntityName == "":
			return refuse(InvalidRequest, "Empty %s not supported", t)
		case e.EntityName != nil && len(*e.EntityName) > math.MaxInt16: // Kafka could not read the record
			return refuse(InvalidRequest, "a %s of %d bytes: want at most %d", t, len(*e.EntityName), math.MaxInt16)
		}
		types = append(types, e.EntityType)
	}
	switch {
	case len(types) == 0:
		return refuse(InvalidRequest, "Invalid empty client quota entity")
	case len(types) > 1 && slices.Contains(types, quota.IP):
		return refuse(InvalidRequest, "Invalid quota entity combination, IP entity should not be combined with User or ClientId")
	case c.Unresolved:
		return refuse(InvalidRequest, "%.200s is not a valid IP or resolvable host.", quota.EntityOf(c.Entity).IP.Text)
	}
	return nil
}

func (op *QuotaOp) check(ofIP bool) error {
	switch kind, known := quota.KindOf(op.Key); {
	case op.Remove:
	case !known || ofIP != (kind == quota.Connection):
		return refuse(InvalidRequest, "Invalid configuration key %.200s", op.Key)
	case op.Value <= 0 || math.IsNaN(op.Value):
		return refuse(InvalidRequest, "Quota %s must be greater than 0", op.Key)
	case kind == quota.Request || kind == quota.Mutation:
	case ofIP && op.Value > math.MaxInt32:
		return refuse(InvalidRequest, "Proposed value for %s is too large for an INT.", op.Key)
	case op.Value > math.MaxInt64:
		return refuse(InvalidRequest, "Proposed value for %s is too large for a LONG.", op.Key)
	case math.Mod(op.Value, 1) > 1e-6:
		return refuse(InvalidRequest, "%s cannot be a fractional value.", op.Key)
	}
	return nil
}

type accountKey struct{}

// WithAccount returns a context under which partitions that are created or deleted are charged to an account (KIP-599). That happens
// on the goroutine that decides, so that no two requests spend the same tokens.
func WithAccount(ctx context.Context, a *quota.Account) context.Context {
	return context.WithValue(ctx, accountKey{}, a)
}

// An allowance is how many partitions one decision may create or delete; nil is any number.
type allowance struct {
	tokens  float64
	used    int
	refused bool
}

// use takes the partitions of one topic, however many, unless there is a debt already.
func (a *allowance) use(partitions int) error {
	switch {
	case a == nil:
	case float64(a.used) > a.tokens:
		a.refused = true
		return refuse(ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
	default:
		a.used += partitions
	}
	return nil
}
