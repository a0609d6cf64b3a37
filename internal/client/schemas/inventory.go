package schemas

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// inventoryMax limits the text of all schemas that a copy holds in memory, for each registry.
const inventoryMax = 2 << 30

const subjectsMax = 10_000_000

// An inventory is the whole content of a registry.
type inventory struct {
	client       *Client
	subjects     []string
	versions     map[versionKey]*Schema
	ids          map[idKey]*Schema
	highest      map[string]int32          // by context; it counts permanently deleted IDs, if the registry tells
	lostUpTo     int32                     // the highest ID that a lost schema may have had
	configs      map[string]map[string]any // by scope
	modes        map[string]string         // by subject
	withSettings []string                  // scopes, which may have no versions; only gregor lists them
	bySubject    [][]*Schema               // for each subject
	incomplete   bool                      // ACLs hide subjects from the client; only gregor reports that
}

type versionKey struct {
	subject string
	version int32
}

type idKey struct {
	context string
	id      int32
}

func (s *Schema) versionKey() versionKey { return versionKey{s.Subject, s.Version} }
func (s *Schema) idKey() idKey           { return idKey{store.ContextOf(s.Subject), s.ID} }

// inventory reads all schemas, and the settings of their subjects and contexts and of the further scopes.
func (c *Client) inventory(ctx context.Context, further []string) (*inventory, error) {
	inv, err := c.allSchemas(ctx, func(_ string, err error) error { return err })
	if err != nil {
		return nil, err
	}
	return inv, inv.readSettings(ctx, further)
}

// allSchemas returns an inventory without settings. It calls failed, concurrently, for each subject that cannot be read, and
// continues without its versions if that returns nil.
func (c *Client) allSchemas(ctx context.Context, failed func(subject string, err error) error) (_ *inventory, err error) {
	inv := &inventory{client: c, versions: map[versionKey]*Schema{}, ids: map[idKey]*Schema{}, highest: map[string]int32{}}
	if inv.subjects, err = c.allSubjects(ctx); err != nil {
		return nil, err
	}
	inv.bySubject = make([][]*Schema, len(inv.subjects))
	var size atomic.Int64
	err = parallel.NewPool().EachUntilError(ctx, len(inv.subjects), func(ctx context.Context, i int) (err error) {
		inv.bySubject[i], err = c.StoredVersions(ctx, inv.subjects[i])
		if err != nil {
			return failed(inv.subjects[i], err)
		}
		for _, s := range inv.bySubject[i] {
			if size.Add(int64(len(s.Text))) > inventoryMax {
				return fmt.Errorf("the schemas have more than %d bytes", int64(inventoryMax))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, s := range slices.Concat(inv.bySubject...) {
		key := s.idKey()
		inv.versions[s.versionKey()], inv.ids[key], inv.highest[key.context] = s, s, max(inv.highest[key.context], s.ID)
	}
	return inv, inv.readHighestIDs(ctx)
}

// allSubjects reads further pages until one has nothing new, because Confluent's registry silently limits the length of a list.
func (c *Client) allSubjects(ctx context.Context) ([]string, error) {
	subjects, err := c.Subjects(ctx, true)
	for known := 0; err == nil && len(subjects) > known; {
		known = len(subjects)
		if known > subjectsMax {
			return nil, fmt.Errorf("the registry has more than %d subjects", subjectsMax)
		}
		var page []string
		e := at("subjects").flag("deleted", true).with("subjectPrefix", ":*:").with("offset", strconv.Itoa(known))
		page, err = call[[]string](ctx, c, http.MethodGet, e, nil)
		subjects = union(subjects, page)
	}
	return subjects, err
}

// union returns the sorted items of the lists, each once.
func union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

func (inv *inventory) readHighestIDs(ctx context.Context) error {
	type used struct {
		LostUpTo int32
		Highest  map[string]int32
		Scopes   []string
		Hidden   bool
	}
	switch got, err := call[used](ctx, inv.client, http.MethodGet, at("gregor", "ids"), nil); {
	case err == nil:
		inv.lostUpTo, inv.withSettings, inv.incomplete = got.LostUpTo, got.Scopes, got.Hidden
		maps.Copy(inv.highest, got.Highest)
		return nil
	case StatusOf(err)/100 != 4: // only gregor has that route
		return err
	}
	type result struct {
		Highest int32 `json:"maxId"`
	}
	for name, id := range inv.highest {
		e := at("schemas", "ids", id).with("subject", store.Join(name, "")).flag("fetchMaxId", true)
		got, err := call[result](ctx, inv.client, http.MethodGet, e, nil)
		if err != nil && !IsNotFound(err) {
			return err
		}
		inv.highest[name] = max(id, got.Highest)
	}
	return nil
}

// scopes returns "" for the whole registry, the contexts and the subjects.
func (inv *inventory) scopes() []string {
	scopes := slices.Concat([]string{""}, inv.subjects, inv.withSettings)
	for name := range inv.highest {
		scopes = append(scopes, store.Join(name, ""))
	}
	return union(scopes)
}

// readSettings asks a stale registry only for the scopes that it has listed, because it fails instead of saying that a setting does
// not exist.
func (inv *inventory) readSettings(ctx context.Context, further []string) error {
	scopes := append(inv.scopes(), further...)
	if inv.client.Stale() {
		scopes = inv.withSettings
	}
	scopes = union(scopes)
	unlessUnknown := func(err error) error {
		if inv.client.Stale() && StatusOf(err) == http.StatusInternalServerError {
			return nil
		}
		return err
	}
	configs, modes := make([]map[string]any, len(scopes)), make([]string, len(scopes))
	err := parallel.NewPool().EachUntilError(ctx, len(scopes), func(ctx context.Context, i int) (err error) {
		configs[i], err = inv.client.config(ctx, scopes[i])
		if _, name := store.Split(scopes[i]); unlessUnknown(err) == nil && name != "" {
			modes[i], err = inv.client.mode(ctx, scopes[i])
		}
		return unlessUnknown(err)
	})
	inv.configs, inv.modes = map[string]map[string]any{}, map[string]string{}
	for i, scope := range scopes {
		inv.configs[scope], inv.modes[scope] = configs[i], modes[i]
	}
	return err
}

// storesConfig reports whether a scope has a config of its own. A registry returns one for "" in any case.
func (inv *inventory) storesConfig(scope string) bool {
	return inv.configs[scope] != nil && (scope != "" || inv.withSettings == nil || slices.Contains(inv.withSettings, ""))
}

func (inv *inventory) versionsOf(subject string) []*Schema {
	if i, found := slices.BinarySearch(inv.subjects, subject); found {
		return inv.bySubject[i]
	}
	return nil
}

// firstSinceLoss returns the lowest number of a live version with an ID above lostUpTo, for the subjects that have one.
func (inv *inventory) firstSinceLoss() map[string]int32 {
	first := map[string]int32{}
	for _, s := range inv.versions {
		if lowest, found := first[s.Subject]; s.ID > inv.lostUpTo && !s.Deleted && (!found || s.Version < lowest) {
			first[s.Subject] = s.Version
		}
	}
	return first
}

func (inv *inventory) isReferenced(target *Schema) bool {
	for _, s := range inv.versions {
		for _, r := range s.QualifiedReferences() {
			if r.Subject == target.Subject && r.Version == target.Version {
				return true
			}
		}
	}
	return false
}

// inReferenceOrder returns all versions, each after those that it refers to.
func (inv *inventory) inReferenceOrder() (ordered []*Schema) {
	seen := map[*Schema]bool{nil: true} // the target reports a reference that does not exist
	var visit func(*Schema)
	visit = func(s *Schema) {
		if seen[s] {
			return
		}
		seen[s] = true
		for _, r := range s.QualifiedReferences() {
			visit(inv.versions[versionKey{r.Subject, r.Version}])
		}
		ordered = append(ordered, s)
	}
	for _, s := range slices.Concat(inv.bySubject...) {
		visit(s)
	}
	return ordered
}
