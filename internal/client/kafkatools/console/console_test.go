package console

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func TestDeserializers(t *testing.T) {
	f := func(name, encoding, data, want string) {
		t.Helper()
		p := &settings{values: map[string]string{"value.deserializer": deserializerPackage + name + "Deserializer", "value.deserializer.deserializer.encoding": encoding}}
		got, err := newDeserializer(p, "value.deserializer")(nil, []byte(data))
		if err != nil {
			got = []byte(tool.Message(err))
		}
		if string(got) != want {
			t.Errorf("%s of %q: got %q, want %q", name, data, got, want)
		}
	}
	f("String", "UTF-8", "a\xff", "a\ufffd")
	f("String", "UTF-16", "\xff\xfea\x00", "a")
	f("String", "latin1", "\xfc", "ü")
	f("Bytes", "", "a\\\x00", `a\x5C\x00`)
	f("Short", "", "\xff\xfe", "-2")
	f("Integer", "", "abc", "Size of data received by IntegerDeserializer is not 4")
	f("Float", "", "\x3f\x8c\xcc\xcd", "1.1")
	f("Boolean", "", "\x01", "true")
	f("UUID", "", "1-2-3-4-A", "00000001-0002-0003-0004-00000000000a")
	f("UUID", "", "1-2-3-4-5-6", "Error parsing data into UUID")
}
