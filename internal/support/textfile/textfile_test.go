package textfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"
)

func inUTF16(text string, order binary.AppendByteOrder) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

func inUTF32(text string, order binary.AppendByteOrder) string {
	var data []byte
	for _, c := range text {
		data = order.AppendUint32(data, uint32(c))
	}
	return string(data)
}

func scanLines(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(NewReader(r))
	s.Split(SplitLines())
	return s
}

func scanAll(r io.Reader) (string, error) {
	var text strings.Builder
	s := scanLines(r)
	for s.Scan() {
		text.WriteString(s.Text() + "\n")
	}
	return text.String(), s.Err()
}

func TestEveryFormGivesTheSameText(t *testing.T) {
	for _, want := range []string{"a=données\n\n b=😀\u0a0d\n", "\n", "x\n", "", strings.Repeat("😀é", 1500) + "\n"} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			text := strings.ReplaceAll(want, "\n", end)
			marked := "\ufeff" + text
			for _, data := range []string{text, marked, inUTF16(marked, binary.LittleEndian), inUTF16(marked, binary.BigEndian)} {
				for _, decode := range decoders() {
					if got, err := decode([]byte(data)); string(got) != want || err != nil {
						t.Errorf("decoding %.40q: %.40q, %v", data, got, err)
					}
				}
				if got, err := scanAll(iotest.OneByteReader(strings.NewReader(data))); got != want || err != nil {
					t.Errorf("scanning %.40q by bytes: %.40q, %v", data, got, err)
				}
			}
		}
	}
}

func decoders() []func([]byte) ([]byte, error) {
	return []func([]byte) ([]byte, error){Decode, DecodeProperties, DecodeASCII}
}

func TestDecode(t *testing.T) {
	for data, want := range map[string]string{
		"no end":                     "no end",
		"\ufeffa\n\ufeff\ufeffb\n":   "a\nb\n",
		"a\r\r\nb\n\rc":              "a\n\nb\n\nc",
		"a\nb\x00=\x00":              "line 2: " + errNUL.Error(),
		"\x00\x00\x00\x00":           "line 1: " + errNUL.Error(),
		"\xff\xfea\x00\n\x00b":       "line 2: " + ErrNotUTF16.Error(),
		"\xff\xfea\x00\x00\xd8b\x00": "line 1: " + ErrNotUTF16.Error(),

		inUTF16("a=1", binary.LittleEndian):       "line 1: " + errNUL.Error(),
		inUTF32("\ufeffa=1", binary.BigEndian):    "line 1: " + errNUL.Error(),
		inUTF32("\ufeffa=1", binary.LittleEndian): "line 1: " + ErrNotUTF16.Error(),
	} {
		for _, decode := range decoders() {
			if got := textOrError(decode([]byte(data))); got != want {
				t.Errorf("%q: got %q, want %q", data, got, want)
			}
		}
	}
}

func textOrError(text []byte, err error) string {
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func TestLineThatIsNotUTF8(t *testing.T) {
	data := []byte("a=données\r\n# caf\xe9")
	for i, want := range []string{"line 2: " + errNotUTF8.Error(), "a=données\n# café", "a=données\n# caf\xe9"} {
		if got := textOrError(decoders()[i](data)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A line is returned without reading further input, which a terminal would wait for.
func TestScannerDoesNotReadAhead(t *testing.T) {
	for _, data := range []string{"\n", "a\n", "a\r"} {
		rest := strings.NewReader("b\n")
		if s := scanLines(io.MultiReader(strings.NewReader(data), rest)); !s.Scan() || rest.Len() != 2 {
			t.Errorf("%q: error %v, %d bytes left", data, s.Err(), rest.Len())
		}
	}
}

func TestNewReaderKeepsBinaryInput(t *testing.T) {
	for data, want := range map[string]string{
		"a\x00b\x00\r\xe9\n":         "a\x00b\x00\r\xe9\n",
		"\xef\xbb":                   "\xef\xbb",
		"\ufeffk:\xff\r\n":           "k:\xff\r\n",
		"\xff\xfe\xe9\x00\r\x00":     "é\r",
		"\xfe\xff\x4e\x16":           "世",
		"\xff\x00\ufffd\x80":         "\xff\x00\ufffd\x80",
		strings.Repeat("\x80", 9000): strings.Repeat("\x80", 9000),
	} {
		if err := iotest.TestReader(NewReader(strings.NewReader(data)), []byte(want)); err != nil {
			t.Errorf("%.20q: %v", data, err)
		}
	}
}

func TestReadFileNamesTheFile(t *testing.T) {
	dir := t.TempDir()
	binaryFile, large := filepath.Join(dir, "binary"), filepath.Join(dir, "large")
	if err := errors.Join(os.WriteFile(binaryFile, []byte{0, 0}, 0o600), os.WriteFile(large, nil, 0o600), os.Truncate(large, SizeMax+1)); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{binaryFile, large, dir, filepath.Join(dir, "missing")} {
		if _, err := ReadFile(path); err == nil || strings.Count(err.Error(), path) != 1 {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00\r\x00"))
	f.Add([]byte("\xe9\r\n\ufeff"))
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := Decode(data)
		if !utf8.Valid(text) || strings.ContainsAny(string(text), "\r\x00") {
			t.Fatalf("got %q, %v", text, err)
		}
		if again, err := Decode(text); string(again) != string(text) || err != nil {
			t.Fatalf("%q decodes again to %q, %v", text, again, err)
		}
	})
}
