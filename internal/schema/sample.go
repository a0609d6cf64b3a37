package schema

import "errors"

// Limits of Compiled.Sample. A small schema can describe only huge values, because its types can use each other many times.
const (
	SampleStepsMax = 200_000
	SampleDepthMax = 32 // levels of objects and arrays
)

// ErrNoSample means that Compiled.Sample has found no value that the schema accepts.
var ErrNoSample = errors.New("found no value that fits the schema")

// The values that samples use in all formats.
const (
	SampleText      = "text"
	SampleBase64    = "AQID"
	SampleUUID      = "123e4567-e89b-42d3-a456-426614174000"
	SampleDate      = "2026-01-31"
	SampleTimeOfDay = "12:00:00"
	SampleTimestamp = SampleDate + "T" + SampleTimeOfDay + "Z"
)
