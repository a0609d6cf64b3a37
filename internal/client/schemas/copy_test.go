package schemas

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

func startRegistry(t *testing.T) *Client {
	_, c := startBroker(t)
	return c
}

func startBroker(t *testing.T, settings ...string) (*gregor.Broker, *Client) {
	t.Helper()
	o := gregor.Options{DataDir: t.TempDir(), Listen: "127.0.0.1:0", Set: settings}
	schemaregistry.Listen("127.0.0.1:0")(&o)
	b, err := gregor.Start(context.Background(), o)
	check(t, err)
	t.Cleanup(func() { check(t, b.Close(context.Background())) })
	c, err := Remote{URL: b.RegistryURL()}.Open()
	check(t, err)
	return b, c
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func register(t *testing.T, c *Client, subject, name, fieldType string, references ...schema.Reference) *Schema {
	t.Helper()
	text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"f","type":%q}]}`, name, fieldType)
	s, err := c.Register(t.Context(), &Schema{Subject: subject, Text: text, References: references}, false)
	check(t, err)
	return s
}

// startSource returns a registry with everything that a copy must keep. Its highest ID, 6, is deleted permanently.
func startSource(t *testing.T) *Client {
	c, ctx := startRegistry(t), t.Context()
	register(t, c, "z/base", "Base", "int")
	register(t, c, "z/base", "Base", "long")
	register(t, c, "a", "A", "Base", schema.Reference{Name: "Base", Subject: "z/base", Version: 2})
	register(t, c, "same-as-a", "A", "Base", schema.Reference{Name: "Base", Subject: "z/base", Version: 2})
	register(t, c, "old-base", "Old", "int")
	register(t, c, "old", "User", "Old", schema.Reference{Name: "Old", Subject: "old-base", Version: 1})
	register(t, c, "gone", "Gone", "int")
	register(t, c, ":.staging:b", "B", "int")
	register(t, c, ":.staging:a", "C", "B", schema.Reference{Name: "B", Subject: "b", Version: 1})
	check(t, errors.Join(c.deleteVersion(ctx, "z/base", 1, false), c.deleteSubject(ctx, "old", false), c.deleteSubject(ctx, "old-base", false),
		c.deleteSubject(ctx, "gone", false), c.deleteSubject(ctx, "gone", true),
		c.setConfig(ctx, "same-as-a", map[string]any{"alias": "z/base"}), c.setConfig(ctx, "only-alias", map[string]any{"alias": "a"}),
		c.SetLevel(ctx, "", "FULL"), c.SetLevel(ctx, ":.staging:", "NONE"), c.SetLevel(ctx, "a", "FORWARD"), c.setMode(ctx, "a", "READONLY")))
	return c
}

func wantSameContent(t *testing.T, source, target *Client) {
	t.Helper()
	content := func(c *Client) []any {
		inv, err := c.withoutAliases().inventory(t.Context(), nil)
		check(t, err)
		return []any{inv.bySubject, inv.highest, inv.configs, inv.modes}
	}
	if diff := cmp.Diff(content(source), content(target)); diff != "" {
		t.Errorf("-source +target:\n%s", diff)
	}
	again, err := PlanCopy(t.Context(), source, target, false)
	check(t, err)
	if !again.IsEmpty() || again.Present != 8 {
		t.Errorf("a further copy would do %+v", again)
	}
}

// Each attempt fails one write later than the one before, until the copy is complete.
func TestCopyKeepsEverythingThroughInterruptions(t *testing.T) {
	source, target := startSource(t), startRegistry(t)
	attempts := 0
	for ; ; attempts++ {
		writes := 0
		failing := New(func(ctx context.Context, r Request) (Response, error) {
			if r.Method != http.MethodGet {
				writes++
				if writes > attempts {
					return Response{}, errors.New("interrupted")
				}
			}
			return target.send(ctx, r)
		})
		plan, err := PlanCopy(t.Context(), source, failing, false)
		check(t, err)
		if err = plan.Apply(t.Context(), func(int) {}); err == nil {
			break
		} else if !strings.Contains(err.Error(), "interrupted") {
			t.Fatalf("attempt %d: %v", attempts, err)
		}
	}
	if attempts < 10 {
		t.Errorf("only %d interruptions", attempts)
	}
	wantSameContent(t, source, target)
	if s := register(t, target, "new", "New", "int"); s.ID != 7 {
		t.Errorf("the next ID is %d, but the source has given out 6", s.ID)
	}
}

// loseSchemas deletes the topic of a broker that allows it. The broker keeps the schemas in memory.
func loseSchemas(t *testing.T, b *gregor.Broker, c *Client) {
	kafka, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	check(t, err)
	defer kafka.Close()
	_, err = kadm.NewClient(kafka).DeleteTopic(t.Context(), "_schemas")
	check(t, err)
	for !c.Stale() {
		_, err = c.Subjects(t.Context(), false)
		check(t, err)
	}
}

// Clients register schemas between the acceptance of a loss and the restore.
func TestRestoreBesideNewVersions(t *testing.T) {
	t.Run("at once", func(t *testing.T) { restoreBesideNewVersions(t, false) })
	t.Run("interrupted", func(t *testing.T) { restoreBesideNewVersions(t, true) })
}

func restoreBesideNewVersions(t *testing.T, interrupt bool) {
	b, lossy := startBroker(t, "gregor.internal.topics.unprotected=_schemas")
	ctx, spare := t.Context(), startRegistry(t)
	copyAll := func(from, to *Client, restoreLost bool) *Copy {
		plan, err := PlanCopy(ctx, from.Fresh(), to.Fresh(), restoreLost)
		check(t, err)
		check(t, plan.Apply(ctx, func(int) {}))
		return plan
	}
	registerPair := func() {
		register(t, lossy, "base", "Base", "int")
		register(t, lossy, "user", "User", "Base", schema.Reference{Name: "Base", Subject: "base", Version: 1})
	}
	registerPair()
	register(t, lossy, "grown", "G", "int")
	register(t, lossy, "grown", "G", "long")
	register(t, lossy, "gone", "Gone", "int")
	check(t, errors.Join(lossy.deleteSubject(ctx, "gone", false), lossy.deleteSubject(ctx, "gone", true), lossy.SetLevel(ctx, "", "BACKWARD_TRANSITIVE"),
		lossy.setConfig(ctx, "old", map[string]any{"alias": "base"}), lossy.setMode(ctx, "frozen", "READONLY")))
	loseSchemas(t, b, lossy)
	if plan := copyAll(lossy, spare, false); len(plan.Reserved) > 0 { // another broker might have their schemas
		t.Errorf("a stale source has reserved the IDs %v", plan.Reserved)
	}
	_, err := lossy.AcceptLoss(ctx, Acceptance{Execute: true})
	check(t, err)
	registerPair()
	newest := register(t, lossy, "grown", "G", "double")
	interrupted, err := PlanCopy(ctx, spare.Fresh(), lossy.Fresh(), true)
	check(t, err)
	if interrupt {
		stopping, stop := context.WithCancel(ctx)
		defer stop()
		err := interrupted.Apply(stopping, func(imported int) {
			if imported == interrupted.Versions {
				stop()
			}
		})
		loss, errLoss := lossy.AcceptLoss(ctx, Acceptance{})
		if err == nil || errLoss != nil || !slices.Contains(loss.Importing, "grown") {
			t.Fatalf("got %v, and the report %+v, %v", err, loss, errLoss)
		}
	}
	copyAll(spare, lossy, true)

	for id := range int32(4) {
		_, err := lossy.Find(ctx, schema.Identifier{ID: id + 1}, "")
		check(t, err)
	}
	latest, err := lossy.Version(ctx, "grown", Latest)
	check(t, err)
	level, _, errLevel := lossy.Level(ctx, "")
	config, errConfig := lossy.config(ctx, "old")
	mode, errMode := lossy.mode(ctx, "frozen")
	check(t, errors.Join(errLevel, errConfig, errMode))
	if latest.ID != newest.ID || level != "BACKWARD_TRANSITIVE" || config["alias"] != "base" || mode != "READONLY" {
		t.Errorf("got the latest ID %d instead of %d, the level %s, the config %v and the mode %q", latest.ID, newest.ID, level, config, mode)
	}
	if plan := copyAll(spare, lossy, true); !plan.IsEmpty() {
		t.Errorf("a second restore: %+v", plan)
	}
}

func TestCopySavesAndRestoresLostSchemas(t *testing.T) {
	b, lossy := startBroker(t, "gregor.internal.topics.unprotected=_schemas")
	ctx, spare := t.Context(), startRegistry(t)
	register(t, lossy, "a", "A", "int")
	register(t, lossy, "b", "B", "int")
	check(t, lossy.deleteSubject(ctx, "b", false))
	loseSchemas(t, b, lossy)
	copyAll := func(from, to *Client, restoreLost bool) (*Copy, error) {
		plan, err := PlanCopy(ctx, from.Fresh(), to.Fresh(), restoreLost)
		check(t, err)
		return plan, plan.Apply(ctx, func(int) {})
	}
	if plan, err := copyAll(lossy, spare, false); err != nil || !plan.Stale || plan.Versions != 2 || plan.Deletions != 1 {
		t.Fatalf("saving: %+v, %v", plan, err)
	}
	_, err := lossy.AcceptLoss(ctx, Acceptance{Execute: true})
	check(t, err)
	if plan, err := copyAll(spare, lossy, false); err == nil || len(plan.Conflicts) != 2 {
		t.Fatalf("without a confirmation: %+v, %v", plan, err)
	}
	check(t, lossy.SetLevel(ctx, "", "FULL"))
	register(t, lossy, "a", "A", "int") // as a running producer does
	_, err = copyAll(spare, lossy, true)
	check(t, err)
	history, err := lossy.StoredVersions(ctx, "a")
	check(t, err)
	if level, _, _ := lossy.Level(ctx, ""); level != "FULL" || len(history) != 2 || history[0].ID != 3 || history[1].ID != 1 || !history[1].Deleted {
		t.Errorf("got the level %s and the versions %+v", level, history)
	}
	s, err := lossy.Find(ctx, schema.Identifier{ID: 2}, "")
	check(t, err)
	if s.Subject != "b" || !s.Deleted {
		t.Errorf("got %+v", s)
	}
}

func TestCopyOntoDeletedIDs(t *testing.T) {
	source, target, ctx := startRegistry(t), startRegistry(t), t.Context()
	remove := func(c *Client, subject string) {
		check(t, errors.Join(c.deleteSubject(ctx, subject, false), c.deleteSubject(ctx, subject, true)))
	}
	copyAll := func(restoreLost bool) error {
		plan, err := PlanCopy(ctx, source, target, restoreLost)
		check(t, err)
		return plan.Apply(ctx, func(int) {})
	}
	deleted := register(t, source, ":.x:a", "A", "int")
	remove(source, ":.x:a")
	check(t, copyAll(false))
	if s := register(t, target, ":.x:b", "B", "int"); s.ID != 2 {
		t.Errorf("the context without versions continues with the ID %d", s.ID)
	}

	// The reserved ID can get its schema back, but an ID that had another schema cannot.
	check(t, errors.Join(source.setMode(ctx, deleted.Subject, importMode), source.importVersion(ctx, deleted, false), source.setMode(ctx, deleted.Subject, "")))
	if err := copyAll(false); !strings.Contains(fmt.Sprint(err), "--restore-lost") {
		t.Errorf("got %v", err)
	}
	check(t, copyAll(true))
	register(t, source, "c", "C", "int")
	register(t, target, "test", "Test", "int")
	remove(target, "test")
	if err := copyAll(true); !strings.Contains(fmt.Sprint(err), "belonged to another schema") {
		t.Errorf("got %v", err)
	}
	register(t, target, "c", "D", "int") // the subject is not left in the mode IMPORT
}

func TestCopyRefusesSourceWithHiddenSubjects(t *testing.T) {
	b, source := startBroker(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
	target := startRegistry(t)
	register(t, source, "open-value", "A", "int")
	register(t, source, "secret-value", "B", "int")
	kafka, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	check(t, err)
	defer kafka.Close()
	created, err := kadm.NewClient(kafka).CreateACLs(t.Context(), kadm.NewACLs().Topics("secret").Allow("User:other").AllowHosts("*").
		Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	check(t, err)
	check(t, created[0].Err)
	for visible := 2; visible == 2; { // the broker applies the ACL after its response
		subjects, err := source.Subjects(t.Context(), false)
		check(t, err)
		visible = len(subjects)
	}
	if _, err := PlanCopy(t.Context(), source, target, false); !errors.Is(err, errHidden) {
		t.Errorf("got %v", err)
	}
}

func TestCopyRefusesConflicts(t *testing.T) {
	source, target := startSource(t), startRegistry(t)
	register(t, target, "other", "Other", "int")
	register(t, target, "a", "Another", "int")
	plan, err := PlanCopy(t.Context(), source, target, false)
	check(t, err)
	conflicts := strings.Join(plan.Conflicts, "\n")
	if !strings.Contains(conflicts, `the ID 1 of subject "z/base" means another schema`) || !strings.Contains(conflicts, `"a" has the ID 3 in the source, but 2`) {
		t.Errorf("conflicts:\n%s", conflicts)
	}
	err = plan.Apply(t.Context(), nil)
	if subjects, _ := target.Subjects(t.Context(), true); err == nil || len(subjects) != 2 {
		t.Errorf("got %v and the subjects %q", err, subjects)
	}
}

func TestCopyKeepsTheDefaultLevelOfAllContexts(t *testing.T) {
	_, source := startBroker(t, "gregor.registry.compatibility.level=NONE")
	target, subjects := startRegistry(t), []string{"a", ":.staging:a"}
	for _, subject := range subjects {
		register(t, source, subject, "A", "int")
	}
	plan, err := PlanCopy(t.Context(), source, target, false)
	check(t, err)
	check(t, plan.Apply(t.Context(), func(int) {}))
	for _, subject := range subjects {
		level, err := target.effectiveLevel(t.Context(), subject)
		if level != "NONE" {
			t.Errorf("%s: got %q and %v, want NONE", subject, level, err)
		}
	}
}
