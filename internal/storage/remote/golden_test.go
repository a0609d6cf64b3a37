package remote

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// Every variant of the plugin has the files of Kafka's own folder. Uploading them again gives the plugin's objects,
// apart from random and compressed bytes and gregor's member of the manifest.
func TestGolden(t *testing.T) {
	fsys, keys := goldenFS(t)
	local := open(t, objectstore.NewFolder(fsys, "/g/remote"), Options{Layout: Local})
	inFolder := map[uuid.UUID]Segment{}
	for _, l := range listAll(t, local) {
		seg, _, err := local.Describe(t.Context(), l)
		if err != nil {
			t.Fatal(err)
		}
		inFolder[seg.ID] = seg
	}
	if len(inFolder) != 72 {
		t.Fatalf("the folder has %d segments", len(inFolder))
	}
	for _, name := range golden.AivenVariants() {
		theirs := open(t, objectstore.NewFolder(fsys, "/g/"+name), Options{Keys: keys})
		store := storetest.New()
		ours, folder := open(t, store, variant(name, keys, 700)), open(t, store, Options{Layout: Local})
		list := listAll(t, theirs)
		if len(list) < 5 || name == "plain" && len(list) != len(inFolder) {
			t.Fatalf("%s has %d segments", name, len(list))
		}
		for _, l := range list {
			seg, _, err := theirs.Describe(t.Context(), l)
			if err != nil || !l.Complete || !l.Committed() {
				t.Fatalf("%s: %+v: %v", name, l, err)
			}
			derived := inFolder[seg.ID]
			derived.BrokerID, derived.EventTimestamp = seg.BrokerID, seg.EventTimestamp
			if seg.Topic == "was-compact" && derived.End < seg.End {
				derived.End = seg.End
			}
			if diff := cmp.Diff(seg, derived); diff != "" {
				t.Errorf("%s: the folder describes %s differently: %s", name, seg, diff)
			}
			want := must(readAll(t, local, &seg))
			f := Files{bytes.NewReader(want[0]), want[1+OffsetIndex], want[1+TimeIndex], want[1+TxnIndex], want[1+ProducerSnapshot], want[1+LeaderEpochs], nil}
			must(ours.Upload(t.Context(), &seg, f))
			for _, s := range []*Storage{theirs, ours} {
				if got, err := readAll(t, s, &seg); err != nil || !cmp.Equal(got, want, cmp.Comparer(bytes.Equal)) {
					t.Fatalf("%s: %s differs from the folder: %v", name, seg, err)
				}
			}
			for _, o := range l.Objects {
				got, _ := store.Bytes(o.Key)
				plugin := must(vfs.ReadFile(fsys, "/g/"+name+"/"+o.Key, 1<<20))
				if o == l.Objects[2] {
					if diff := cmp.Diff(comparableManifest(plugin), comparableManifest(got)); diff != "" {
						t.Errorf("%s: %s: %s", name, o.Key, diff)
					}
				} else if name == "plain" && !bytes.Equal(got, plugin) || name == "encrypted" && len(got) != len(plugin) {
					t.Errorf("%s: %s differs from the plugin's", name, o.Key)
				}
			}
			if name != "plain" {
				continue
			}
			must(folder.Upload(t.Context(), &seg, f))
			for _, suffix := range Local.suffixes() {
				got, found := store.Bytes(folder.stem(&seg) + suffix)
				kafka, err := vfs.ReadFile(fsys, "/g/remote/"+folder.stem(&seg)+suffix, 1<<20)
				if found != (err == nil) || !bytes.Equal(got, kafka) {
					t.Errorf("%s of %s differs from Kafka's", suffix, seg)
				}
			}
		}
	}
}

func comparableManifest(text []byte) (m map[string]any) {
	must(0, json.Unmarshal(text, &m))
	delete(m["remoteLogSegmentMetadata"].(map[string]any), "gregor")
	if index := m["chunkIndex"].(map[string]any); index["transformedChunks"] != nil {
		index["transformedChunks"] = true
	}
	if e, ok := m["encryption"].(map[string]any); ok {
		e["dataKey"], e["aad"] = len(e["dataKey"].(string)), len(e["aad"].(string))
	}
	return m
}

// The bytes are what the plugin returned for this segment.
func TestCustomMetadata(t *testing.T) {
	const name = "txn-a0ouZDU6R0mihwvSxMjQHQ/0/00000000000000000000-21tAU37IRXmWSs_htCD3OA"
	want := append(must(hex.DecodeString("030002d42b0105057072652f024949")), name...)
	seg, _, _ := Aiven.parse(name + logSuffix)
	s := open(t, storetest.New(), Options{Prefix: "pre/", CustomFields: customFields()})
	if got := s.custom(&seg, 2794); !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}

	store := storetest.New()
	old, log := upload(t, open(t, store, Options{Prefix: "old/", CustomFields: []string{"OBJECT_PREFIX"}}), 0, 500)
	moved := open(t, store, Options{Prefix: "new/"})
	if got := must(readAll(t, moved, old)); !bytes.Equal(got[0], log) || !bytes.Equal(old.Custom, CustomWithPrefix("old/")) {
		t.Errorf("wrong log, or wrong metadata %x", old.Custom)
	}
	if err := moved.Delete(t.Context(), old); err != nil || len(store.Keys("old/")) != 3 {
		t.Errorf("Delete left %v of another prefix, error %v", store.Keys("old/"), err)
	}
}

// A missing transaction index must not make aborted records look committed.
func TestLocalLayoutWithoutTxnIndex(t *testing.T) {
	fsys, _ := goldenFS(t)
	s := open(t, objectstore.NewFolder(fsys, "/g/remote"), Options{Layout: Local})
	lost := 0
	for _, l := range listAll(t, s) {
		if l.Segment.Topic != "txn" {
			continue
		}
		seg, _, err := s.Describe(t.Context(), l)
		must(0, err)
		had := fsys.Remove("/g/remote/"+s.IndexObject(&seg, TxnIndex)) == nil
		seg.TxnIndexEmpty = false // as Kafka 3.9 records it
		_, err = s.Index(t.Context(), &seg, TxnIndex)
		if had {
			wantCorrupt(t, err, s.IndexObject(&seg, TxnIndex))
			lost++
		} else if err != nil {
			t.Error(err)
		}
	}
	if lost == 0 {
		t.Error("no segment has a transaction index")
	}
}
