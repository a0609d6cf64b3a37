package extension_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// released returns bytes that the encoders of a release wrote, by default 0bcc617a, for a value in which every field is set. Never
// regenerate these files: nodes of that release send and expect them during a rolling upgrade.
func released(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/released/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func decode[T any](t *testing.T, text []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestReleasedNumbers(t *testing.T) {
	got := fmt.Sprint(
		extension.HealthTag, extension.ProblemsTag, extension.GroupViewTag, extension.TimeSeriesTag, extension.LogViewTag,
		extension.UnwritableTag, extension.ContactsTag, extension.SelfRepairTag, extension.LastEpochTag,
		extension.HelloKey, extension.ClusterKey, extension.IdentityKey,
	)
	if want := "10000 10012 10001 10010 10011 10000 10001 10100 10000 26482 26483 26484"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	got = fmt.Sprint(extension.KeepsCopyTag, extension.HiddenTag, extension.TopicIDTag, extension.ParkedOffsetType)
	if want := "10310 11100 11101 10902"; got != want {
		t.Errorf("of fae5f485: got %s, want %s", got, want)
	}
}

func TestReleasedJSON(t *testing.T) {
	for name, v := range map[string]any{
		"history.json": new(timeseries.Report), "log-query.json": new(logview.Query), "log-view.json": new(logview.Response),
		"repair-status.json": new(selfrepair.Status), "repair-causes.json": new([]selfrepair.Cause),

		// Release fae5f485 wrote these.
		"hidden.json": new(visibility.Hidden), "mirror-overrides.json": new(mirrorstate.Overrides),
		"mirror-group-configs.json": new(mirrorstate.GroupConfigs), "mirror-group-use.json": new(mirrorstate.GroupUse),
		"mirror-saved-offsets.json": new(mirrorstate.SavedOffsets),
	} {
		decodeErr := json.Unmarshal(released(t, name), v)
		again, err := json.Marshal(v)
		if err := errors.Join(decodeErr, err); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		wantFields(t, name, decode[any](t, again), decode[any](t, released(t, name)))
	}
	text := released(t, "group-view.json")
	view, err := rpc.DecodeGroupView(text)
	if err != nil {
		t.Fatal(err)
	}
	wantFields(t, "group-view.json", decode[any](t, view.Encode()), decode[any](t, text))
}

// wantFields compares two decoded JSON values. got may have additional fields.
func wantFields(t *testing.T, path string, got, want any) {
	t.Helper()
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for key, value := range want {
			wantFields(t, path+"."+key, fields[key], value)
		}
	case []any:
		items, _ := got.([]any)
		if len(items) != len(want) {
			t.Fatalf("%s: got %v, want %v", path, got, want)
		}
		for i, value := range want {
			wantFields(t, path+"[]", items[i], value)
		}
	default:
		if got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestReleasedBytes(t *testing.T) {
	disks := &selfrepair.Report{
		Disks:    []selfrepair.Disk{{ID: uuid.UUID{1}, Total: 2, Free: 3, Logs: 4}},
		Replicas: []selfrepair.Replica{{Topic: uuid.UUID{5}, Partition: 6, Size: 7}}, Other: 8, OwnRate: true,
	}
	for name, got := range map[string][]byte{
		"disk-report.bin":       disks.Encode(),
		"contacts.bin":          liveness.EncodeContacts([]liveness.Contact{{Broker: 1, Age: 2 * time.Second}}),
		"hello-response.bin":    quorum.AppendHelloResponse(nil, errors.New("no")),
		"cluster-response.bin":  quorum.AppendClusterResponse(nil, "c"),
		"identity-response.bin": quorum.AppendIdentityResponse(nil, 1, true, "h:9093"),
	} {
		if want := released(t, name); !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, want %x", name, got, want)
		}
	}
	h, err := quorum.ParseHello(released(t, "hello.bin"))
	from, to := quorum.Identity{NodeID: 2, DirectoryID: uuid.UUID{3}}, quorum.Identity{NodeID: 4, DirectoryID: uuid.UUID{5}}
	if err != nil || h.ClusterID != "s1" || h.From != from || h.To != to {
		t.Errorf("hello.bin: got %+v, %v", h, err)
	}
}

func TestReleasedFeatures(t *testing.T) {
	got := slices.Concat(controller.AnnouncedSettings(func(key string) int { return len(key) }), controller.AnnouncedTierSettings(3, 2))
	got = append(got, liveness.Announce(500*time.Millisecond))
	for _, want := range decode[[]metadata.BrokerFeature](t, released(t, "features.json")) {
		if !slices.Contains(got, want) {
			t.Errorf("got %v, want it to include %v", got, want)
		}
	}
}

func TestReleasedCallsAndTables(t *testing.T) {
	t.Run("2044bd9f", func(t *testing.T) { checkCallsAndTables(t, "calls-and-tables.txt", false) })
	t.Run("fae5f485", func(t *testing.T) { checkCallsAndTables(t, "calls-and-tables-fae5f485.txt", true) })
}

// checkCallsAndTables reads a file that a release wrote. Each line has a call's direction and tag, or a config's broker and key, and
// then the value.
func checkCallsAndTables(t *testing.T, file string, since05 bool) {
	values := map[string][]byte{}
	var records []metadata.Record
	for line := range strings.Lines(string(released(t, file))) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if owner, key, _ := strings.Cut(name, "/"); owner != "request" && owner != "response" {
			records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: owner, Name: key, Value: &value})
		}
		values[name] = []byte(value)
	}
	same := func(name string, got any, want []byte) {
		t.Helper()
		text, err := json.Marshal(got)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		wantFields(t, name, decode[any](t, text), decode[any](t, want))
	}
	call := func(tag int, request, response any) {
		t.Helper()
		for name, v := range map[string]any{fmt.Sprint("request/", tag): request, fmt.Sprint("response/", tag): response} {
			if err := json.Unmarshal(values[name], v); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			same(name, v, values[name])
		}
	}
	call(extension.TierRebuildTag, new(extension.RebuildOrder), new(extension.RebuildReport))
	call(extension.RegistryTag, new(extension.RegistryRequest), new(extension.RegistryResponse))
	call(extension.RegistryProgressTag, new(extension.RegistryProgress), new(extension.RegistryProgress))
	call(extension.MirrorTag, new(mirroring.Request), new(mirroring.Response))
	call(extension.MirrorChangeTag, new(mirrorstate.Change), new(mirrorstate.Result))
	call(extension.UndeleteTag, new(undeletion.Request), new(undeletion.Response))
	call(extension.UndeleteChangeTag, new(undeletestate.Change), new(undeletestate.Result))
	if since05 {
		call(extension.HoldsTag, new(hold.Request), new(hold.Response))
		call(extension.InquiryTag, new(txn.Inquiry), new([]txn.Status))
	}

	img, _, err := metadata.NewImage("c").Apply(records, 0, 1)
	if err != nil {
		t.Fatal(err)
	}
	id := uuid.UUID{3}
	details, err := undeletestate.DetailsOf(img, undeletestate.TopicOf(img, id))
	if err != nil {
		t.Fatal(err)
	}
	read := []any{ // in the order of the file
		details, undeletestate.TopicOf(img, id), undeletestate.OutcomesOf(img, id), undeletestate.UndeletedOf(img, id),
		mirrorstate.ClusterOf(img), mirrorstate.MirrorOf(img, "s"), mirrorstate.TopicOf(img, &metadata.Topic{ID: id}),
		mirrorstate.PartitionOf(img, id, 3), mirrorstate.Quotas(img, "s")[0], registrystate.Of(img),
	}
	for i, r := range records {
		stored := r.(*metadata.ConfigRecord)
		same(stored.Name, read[i], []byte(*stored.Value))
	}
}
