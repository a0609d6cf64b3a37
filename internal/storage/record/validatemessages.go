package record

// A wrappedSet is a validated set that becomes a v0 wrapper once its offsets are known.
type wrappedSet struct {
	set     []byte
	options ValidateOptions
	codec   Codec
}

// validateMessages is Validate for logs of format v0 and v1.
func (v *validation) validateMessages(set []byte, first Batch, source, target Codec) (Validated, error) {
	result := Validated{
		Set:           set,
		Magic:         v.o.Magic,
		Converted:     first.Magic() != v.o.Magic,
		SourceCodec:   source,
		LogAppendTime: v.o.logAppendTime(),
	}
	var inPlace bool
	var err error
	switch {
	case target > LZ4:
		return Validated{}, &InvalidRecordError{Reason: target.String() + " in message format v0 or v1", Err: ErrUnsupportedCompression}
	case result.Converted || source != target:
	case source == None:
		inPlace, err = true, v.checkMessages(set)
	case v.o.Magic == 1:
		inPlace, err = v.checkWrapper(first)
	}
	if err == nil && !inPlace {
		result.Rebuilt = true
		err = v.rebuildMessages(&result, target)
	}
	if err != nil {
		return Validated{}, err
	}
	result.Count = int(v.walked)
	result.LastOffsetDelta = int32(v.walked - 1)
	result.MaxTimestamp = v.messagesTimestamp()
	return result, nil
}

// messagesTimestamp returns the largest timestamp of the messages as they will be stored.
func (v *validation) messagesTimestamp() int64 {
	switch {
	case v.o.Magic == 0:
		return -1
	case v.o.TimestampType == LogAppendTime:
		return v.o.Now
	}
	return v.maxTimestamp
}

// checkMessages checks uncompressed messages and sets their timestamps according to the topic's timestamp type.
func (v *validation) checkMessages(set []byte) error {
	if err := v.walkSet(set, nil); err != nil {
		return err
	}
	for b := range Batches(set) {
		if v.o.TimestampType == LogAppendTime {
			b.SetMaxTimestamp(LogAppendTime, v.o.Now)
		} else {
			b.SetMaxTimestamp(CreateTime, b.MaxTimestamp())
		}
	}
	return nil
}

// checkWrapper checks a v1 wrapper and sets its timestamp. inPlace is false if its inner offsets are not 0, 1, 2 and so
// on; the caller must then rebuild it.
func (v *validation) checkWrapper(b Batch) (inPlace bool, err error) {
	var w wrapped
	o := v.o.reading(nil)
	err = w.open(b, &o)
	w.s.close()
	if err != nil || !w.sequential {
		return false, err
	}
	if err := v.walk(b, nil); err != nil {
		return false, err
	}
	b.SetMaxTimestamp(v.o.TimestampType, v.messagesTimestamp())
	return true, nil
}

// rebuildMessages converts result.Set to the log's format and the target codec.
func (v *validation) rebuildMessages(result *Validated, target Codec) (err error) {
	if v.o.Magic == 0 && target != None {
		result.wrapped = &wrappedSet{set: result.Set, options: v.o, codec: target}
		return v.walkSet(result.Set, nil)
	}
	result.Set, err = v.rebuildSet(result.Set, target)
	return err
}

// rebuildSet converts a set to messages, or to a wrapper, in the log's format.
func (v *validation) rebuildSet(set []byte, target Codec) ([]byte, error) {
	limit := v.o.MaxMessageBytes
	if target == None && limit > 0 {
		limit = max(limit, rewrittenMax(set)) // max.message.bytes applies to each message
	}
	w := newRewriter()
	defer w.close()
	w.beginSet(nil, SetOptions{Magic: v.o.Magic, Codec: target, Level: v.o.Level, TimestampType: v.o.TimestampType, AppendTime: v.o.Now}, limit)
	if err := v.walkSet(set, w); err != nil {
		return nil, err
	}
	rebuilt, err := w.finish()
	for b := range Batches(rebuilt) {
		if tooLarge(b, &v.o) {
			return nil, &TooLargeError{Size: len(b), Max: v.o.MaxMessageBytes}
		}
	}
	return rebuilt, err
}

// stampMessages assigns offsets to messages or to a wrapper.
func (v *Validated) stampMessages(base int64) error {
	if w := v.wrapped; w != nil {
		again := validation{o: w.options, walked: base}
		set, err := again.rebuildSet(w.set, w.codec)
		if err == nil {
			v.Set = set
		}
		return err
	}
	if first := Batch(v.Set); first.Codec() != None {
		first.SetBaseOffset(base + int64(v.Count) - 1)
		return nil
	}
	stampEach(v.Set, base)
	return nil
}

// stampEach assigns consecutive offsets to the messages of a set.
func stampEach(set []byte, base int64) {
	for b := range Batches(set) {
		b.SetBaseOffset(base)
		base++
	}
}
