package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// checkEncryption rejects a plan that stores anything of an encrypted tier in plain text. It warns of segments whose key
// is missing.
func (p *plan) checkEncryption() error {
	segments := map[string]int{}
	for _, t := range p.topics {
		for _, log := range t.partitions {
			for _, u := range log.segments {
				segments[u.keyID]++
			}
		}
	}
	delete(segments, "")
	key := p.survey.keyID
	for _, id := range slices.Sorted(maps.Keys(segments)) {
		key = cmp.Or(key, id)
		if !p.o.Source.Storage.CanDecrypt(id) {
			p.warnf("key pair %q is not configured, but the new brokers need it to read %s", id, human.Count(segments[id], "segment"))
		}
	}
	return requireEncryption(p.o.tier(), p.o.Source.Config.URL, key)
}

// keyOf returns the ID of a key pair that a backup's cluster has used, or "". Earlier releases do not record their keys.
func keyOf(ctx context.Context, storage *remote.Storage, b *backup.Backup) (string, error) {
	recorded, err := owner.Keys(ctx, storage, b.Generation)
	if err != nil {
		return "", err
	}
	if len(recorded) > 0 {
		return recorded[0].ID, nil
	}
	return b.KeyID(ctx)
}

// requireEncryption returns an error if the tier at url uses a key pair, but writes to the bucket would be plain text.
func requireEncryption(to *Bucket, url, keyID string) error {
	if keyID == "" || to.Storage.Encrypts() {
		return nil
	}
	return fmt.Errorf("%s is encrypted with key pair %q, but the restore would write plain text to %s; give the rsm.config.encryption.* keys with --config, --set or --to-config",
		url, keyID, to.Config.URL)
}
