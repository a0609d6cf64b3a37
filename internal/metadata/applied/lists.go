package applied

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

const (
	// ItemsMax limits the items of one list.
	ItemsMax = 100_000

	// NoNode takes the place of a node's ID for the list of gregor apply --keep-removed.
	NoNode int32 = -1

	hashBytes    = 12
	itemsPerPart = 1900 // Kafka reads values of up to 32,767 bytes

	firstUsers = "first" // the owner of the list of --add-scram
)

var resource = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.HistoryIDBroker}

// Item returns the short form in which a list holds the thing that the names identify. They must not be secret.
func Item(names ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", names))
	return base64.RawURLEncoding.EncodeToString(sum[:hashBytes])
}

// UserItem returns the item of a user in a node's list.
func UserItem(user string) string { return Item("user", user) }

// CredentialItem returns the item of a credential in a node's list.
func CredentialItem(user string, m scram.Mechanism) string { return Item(m.String(), user) }

// FirstUserItem returns the item of a credential in the list of --add-scram.
func FirstUserItem(user string, m scram.Mechanism) string { return Item(user, m.String()) }

// Valid reports whether a text can be a result of Item.
func Valid(item string) bool {
	hash, err := base64.RawURLEncoding.DecodeString(item)
	return err == nil && len(hash) == hashBytes && len(item) == base64.RawURLEncoding.EncodedLen(hashBytes)
}

// IsKey reports whether a config holds a part of a list.
func IsKey(key string) bool { return strings.HasPrefix(key, extension.AppliedKeyPrefix) }

// Lists has the items of each owner. Backups store it.
type Lists map[string][]string

func lists(img *metadata.Image) Lists {
	all := Lists{}
	for key, value := range img.Configs(resource) {
		if rest, found := strings.CutPrefix(key, extension.AppliedKeyPrefix); found {
			owner, _, _ := strings.Cut(rest, ".")
			all[owner] = append(all[owner], strings.Fields(value)...)
		}
	}
	return all
}

// FirstUsers returns the list of --add-scram.
func FirstUsers(img *metadata.Image) []string { return lists(img)[firstUsers] }

// AddFirstUsers returns the records that add items to the list of --add-scram.
func AddFirstUsers(img *metadata.Image, items []string) []metadata.Record {
	return store(img, firstUsers, slices.Concat(FirstUsers(img), items))
}

// OfNodes returns the items of all nodes' lists.
func OfNodes(img *metadata.Image) (items []string) {
	for owner, list := range lists(img) {
		if owner != firstUsers {
			items = append(items, list...)
		}
	}
	return sortedSet(items)
}

// Replace returns the records that replace the list of a node. They also remove the lists of nodes that have left the
// cluster, because no startup would replace those.
func Replace(img *metadata.Image, node int32, items []string) []metadata.Record {
	records := store(img, strconv.Itoa(int(node)), items)
	for _, owner := range slices.Sorted(maps.Keys(lists(img))) {
		id, err := strconv.ParseInt(owner, 10, 32)
		isOtherNode := err == nil && int32(id) != node && int32(id) != NoNode
		if isOtherNode && img.Broker(int32(id)) == nil {
			records = append(records, store(img, owner, nil)...)
		}
	}
	return records
}

// AddToNodes returns the records that add items to each node's list that exists and has room.
func AddToNodes(img *metadata.Image, items []string) (records []metadata.Record) {
	all := lists(img)
	for _, owner := range slices.Sorted(maps.Keys(all)) {
		merged := sortedSet(slices.Concat(all[owner], items))
		if owner != firstUsers && len(merged) <= ItemsMax {
			records = append(records, store(img, owner, merged)...)
		}
	}
	return records
}

// store returns the records that make items the list of an owner. There are none if it has that list.
func store(img *metadata.Image, owner string, items []string) (records []metadata.Record) {
	parts := slices.Collect(slices.Chunk(sortedSet(items), itemsPerPart))
	for i := 0; ; i++ {
		key := extension.AppliedKeyPrefix + owner + "." + strconv.Itoa(i)
		record := &metadata.ConfigRecord{ResourceType: resource.Type, ResourceName: resource.Name, Name: key}
		old, exists := img.Configs(resource)[key]
		switch {
		case i < len(parts):
			record.Value = new(strings.Join(parts[i], " "))
		case !exists:
			return records
		}
		if record.Value == nil || *record.Value != old {
			records = append(records, record)
		}
	}
}

func sortedSet(items []string) []string { return slices.Compact(slices.Sorted(slices.Values(items))) }
