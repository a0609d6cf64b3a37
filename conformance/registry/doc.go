// Command registry runs the checks of the conformance suite "registry". It prints a line "ok NAME" or "FAIL NAME" for
// each. The exit status is 1 only if it could not run all checks.
//
//	registry -drivers DIR [-seed N] [-pairs N] avro
//	registry -drivers DIR -gregor BINARY -broker ADDRESS -registry URL clients
//	registry -drivers DIR -gregor BINARY -broker ADDRESS -registry URL [-seed N] [-files N] protobuf
//
// # Excused pairs
//
// Libraries disagree on the indexes (docs/schema-formats.md#protobuf-message-indexes) of a Protobuf message that is
// nested in a message with a map. `unreadable` and `agree` in conformance/registry excuse these pairs. Each of them
// also reads the wrong message with Confluent's registry 8.3.1.
//
//	writer                 reader      position of the map  cause
//	------                 ------      -------------------  -----
//	Python, Go             JavaScript  before the message   JavaScript does not count map entries.
//	Go                     Java        before the message   Go counts the entry, but registers a text without
//	                                                          it. Python and gregor are excused too, because
//	                                                          they resolve indexes as Java does first.
//	Go                     Go          after the message    The registered text has all fields first.
//	gregor produce with a  Go          any                  Go counts the entries of that text.
//	  registered text, as
//	  Java with
//	  normalize.schemas
//
// The suite skips Go's records of a message between two maps, because no reader resolves their indexes. Payload
// validation may reject them. A proto2 group has the same effect on Go as a map.
//
// The generated files that go through the serializers have no indirect imports, which the JavaScript deserializer
// fetches in the wrong format. They also lack hidden type names, infinity and NaN, for which the Go serializer prints
// an invalid text. protoc and Wire get files with all of these.
package main
