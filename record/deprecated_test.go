//lint:file-ignore SA1019 These tests exist to call the deprecated names.

package record

import (
	"errors"
	"math"
	"testing"
)

func batchOfKeys(t *testing.T, keys ...string) Batch {
	t.Helper()
	b := NewBuilder(BuilderOptions{Codec: Gzip})
	for i, key := range keys {
		if err := b.Append(Record{Offset: int64(i), Timestamp: 1000, Key: []byte(key)}); err != nil {
			t.Fatal(err)
		}
	}
	return b.Build()
}

func TestDeprecatedValidation(t *testing.T) {
	b := batchOfKeys(t, "a", "b")
	o := ValidateOptions{Magic: 2, Now: 1000, Origin: Client, TargetCodec: AsProduced}
	v, err := Validate(b, &o)
	if err != nil || v.Stamp(7, 3) != nil || v.Count != 2 || Batch(v.Set).LastOffset() != 8 {
		t.Fatalf("got %+v, %v", v, err)
	}
	var check Verification
	check.More(b)
	if err := errors.Join(check.CRC(b), check.Records(b, 0), b.CheckRecords(0)); err != nil {
		t.Error(err)
	}

	o.Origin, o.Now = Coordinator, 5000
	_, err = Validate(b, &o)
	if e, ok := errors.AsType[*InvalidRecordError](err); !ok || !errors.Is(err, ErrInvalidTimestamp) || len(e.Records) != 2 {
		t.Errorf("old timestamps: got %v", err)
	}
	o.MaxDecompressed = 10 // limits the batch, each of whose records is smaller
	if _, err := Validate(b, &o); !errors.Is(err, ErrDecompressedTooLarge) {
		t.Errorf("MaxDecompressed: got %v", err)
	}
	o.MaxMessageBytes = HeaderSize
	_, err = Validate(b, &o)
	if e, ok := errors.AsType[*TooLargeError](err); !ok || !errors.Is(err, ErrTooLarge) || e.Size != len(b) {
		t.Errorf("MaxMessageBytes: got %v", err)
	}
}

func TestDeprecatedCompaction(t *testing.T) {
	b := batchOfKeys(t, "a", "b", "c")
	records, err := b.AppendRecords(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var keep []bool
	for scan := b.Scan(records); scan.Next(); {
		key, _ := scan.Key()
		keep = append(keep, string(key) == "b")
	}
	retained, err := b.AppendRetained(nil, records, keep, RetainOptions{DeleteHorizon: 9000})
	if got := Batch(retained); err != nil || got.Count() != 1 || got.LastOffset() != 2 || !got.HasDeleteHorizon() || b.HasDeleteHorizon() {
		t.Errorf("got %x, %v", retained, err)
	}
	if empty := Batch(EmptyBatch(b)); len(empty) != HeaderSize || empty.LastOffset() != 2 {
		t.Errorf("got %x", empty)
	}
}

func TestDeprecatedConversionAndControl(t *testing.T) {
	d := DownConverter{Magic: 1}
	set, err := d.Append(nil, batchOfKeys(t, "a", "b"), math.MaxInt)
	if err != nil || d.Converted != 1 || Batch(set).Magic() != 1 || Batch(set).LastOffset() != 1 {
		t.Errorf("got %x, %v", set, err)
	}
	head := Filler(100)
	if _, err := First(head[:LogOverhead]); err != ErrShort {
		t.Errorf("filler: got %v", err)
	}
	if got, err := ParseControl(ControlKey(ControlCommit)); got != ControlCommit || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
	if got, ok := Batch(ControlBatch(BuilderOptions{}, 1, ControlLeaderChange, nil)).ControlType(); got != ControlLeaderChange || !ok {
		t.Errorf("got %v, %v", got, ok)
	}
}
