package record

// SchemaRules say which parts of a topic's records must name a registered schema. The zero value checks nothing.
type SchemaRules struct {
	Key, Value SubjectStrategy
	Payload    bool // the checked parts must also be valid for their schemas
}

// IsSet reports whether the rules check anything.
func (r SchemaRules) IsSet() bool { return r.Key != Unchecked || r.Value != Unchecked }

// A SubjectStrategy names the subject under which the schema of a key or value must be registered.
type SubjectStrategy int8

// The strategies of Confluent's serializers.
const (
	Unchecked       SubjectStrategy = iota
	TopicName                       // TOPIC-key or TOPIC-value
	RecordName                      // the full name of the record type
	TopicRecordName                 // TOPIC-NAME
)

// A Checker applies further rules to the records that Validate reads.
type Checker interface {
	// Check returns why the current record of r is rejected, or nil. It must not block, or move or keep r.
	Check(r *Reader) error

	// Accepts returns a prefix such that Check would accept every record that has no headers and whose value starts with
	// it, or nil. Check may not be called for such records.
	Accepts() []byte
}

// checkEach is checkRecords for a validation with a Checker.
func (v *validation) checkEach(b Batch) error {
	r, o := new(Reader), v.o.reading(nil)
	r.open(b, &o)
	defer r.Close()
	for c, fast := &r.cursor, b.TimestampType() == CreateTime; r.Next(); {
		if err := v.checkCurrent(b, c); err != nil {
			return err
		}
		v.applyChecker(r, c.read-1)
		if prefix := v.checker.Accepts(); prefix != nil && fast {
			fast = v.passOrdinary(c, b.BaseTimestamp(), prefix)
		}
	}
	if r.Err() != nil {
		return r.Err()
	}
	return v.result()
}

// checkRebuilt applies the Checker to a set whose records another pass validates.
func (v *validation) checkRebuilt(set []byte) error {
	r, o, index := new(Reader), v.o.reading(nil), int32(0)
	for b := range Batches(set) { // scanSet has checked them
		r.open(b, &o)
		for ; r.Next(); index++ {
			v.applyChecker(r, index)
		}
		r.Close()
	}
	return v.result()
}

func (v *validation) applyChecker(r *Reader, index int32) {
	if v.rejected != nil && len(v.rejected.Records) >= recordErrorsMax {
		return
	}
	if err := v.checker.Check(r); err != nil {
		v.reject(index, false, err.Error())
	}
}
