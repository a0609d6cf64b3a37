package record

// trustsRecords reports whether a batch that is stored as it is can be accepted without decompressing it. That requires
// ValidateOptions.TrustCompressed, and a header whose timestamps can stand for those of the records. Any other batch is
// validated in full, so that it gets the usual error or a corrected header.
func (v *validation) trustsRecords(b Batch) bool {
	o := &v.o
	if !o.TrustCompressed || o.Compacted || o.Origin != Client || b.Codec() == None || b.TimestampType() != CreateTime {
		return false
	}
	if o.TimestampType == LogAppendTime {
		return true
	}
	// Some clients leave the maximum unset. Retention would then delete their records at once.
	first, latest := b.BaseTimestamp(), b.MaxTimestamp()
	return 0 < first && first <= latest && first >= o.Now-o.BeforeMaxMs && latest <= o.latest()
}
