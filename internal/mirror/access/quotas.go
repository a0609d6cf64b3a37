package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/quota"
)

func (r *round) copyQuotas(ctx context.Context) error {
	wanted, err := r.wantedQuotas(ctx)
	if err != nil {
		return err
	}
	var rejections []string
	for chunk := range slices.Chunk(quotaChanges(r.Image(), r.Name, r.mirror.Created, wanted), changesMax) {
		rejected, err := r.change(ctx, mirrorstate.Access{Quotas: chunk})
		if err != nil {
			return err
		}
		for i, q := range chunk {
			if reason := rejected[i]; reason != "" {
				rejections = append(rejections, fmt.Sprintf("%.300q (%s)", quota.EntityOf(q.Entity), reason))
			}
		}
		if n := len(chunk) - len(rejected); n > 0 {
			r.Logger.Info("copied quotas from the source", "entities", n)
		}
	}
	if n := len(rejections); n > 0 {
		r.notice("entities whose quotas are not copied, because this cluster rejects them: %d, such as %s", n, rejections[0])
	}
	return nil
}

// wantedQuotas returns the source's quotas. It drops the limits that this cluster does not have, with a notice.
func (r *round) wantedQuotas(ctx context.Context) ([]metadata.ClientQuota, error) {
	listed, err := r.Source.Quotas(ctx)
	if err == nil {
		err = r.checkListing(ctx, len(listed))
	}
	unknown := map[string]bool{}
	for _, q := range listed {
		maps.DeleteFunc(q.Limits, func(key string, value float64) bool {
			_, known := quota.KindOf(key)
			if known && !math.IsNaN(value) && !math.IsInf(value, 0) { // JSON cannot carry those
				return false
			}
			unknown[key] = true
			return true
		})
	}
	if len(unknown) > 0 {
		r.notice("kinds of quotas that are not copied, because this cluster does not know them or their values: %d, such as %.200q",
			len(unknown), slices.Min(slices.Collect(maps.Keys(unknown))))
	}
	return listed, err
}

// quotaChanges returns the source's limits of each entity that does not follow them yet.
func quotaChanges(img *metadata.Image, mirror string, created int64, wanted []metadata.ClientQuota) (changes []mirrorstate.Quota) {
	byEntity := map[metadata.QuotaKey]mirrorstate.Quota{}
	for _, q := range mirrorstate.Quotas(img, mirror) {
		byEntity[metadata.QuotaKeyOf(q.Entity)] = mirrorstate.Quota{Entity: q.Entity}
	}
	for _, q := range wanted {
		slices.SortFunc(q.Entity, func(a, b metadata.EntityData) int { return cmp.Compare(a.EntityType, b.EntityType) })
		byEntity[metadata.QuotaKeyOf(q.Entity)] = mirrorstate.Quota{Entity: q.Entity, Limits: q.Limits}
	}
	for _, key := range slices.Sorted(maps.Keys(byEntity)) {
		if mirrorstate.FollowQuota(img, mirror, created, byEntity[key]).Changes {
			changes = append(changes, byEntity[key])
		}
	}
	return changes
}
