package textfile

import (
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

func scanAll(r io.Reader, lineMax int) (string, error) {
	var text strings.Builder
	s := NewScanner(r, lineMax)
	for s.Scan() {
		text.WriteString(s.Text() + "\n")
	}
	return text.String(), s.Err()
}

func TestEveryFormGivesTheSameText(t *testing.T) {
	for _, want := range []string{"a=données\n\n b=😀\u0a0d\n", "\n", "x\n", "", strings.Repeat("😀é", 1500) + "\n"} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			for _, mark := range []string{"", "\ufeff"} {
				text := strings.ReplaceAll(want, "\n", end)
				forms := []string{mark + text, inUTF32("\ufeff"+text, binary.LittleEndian), inUTF32("\ufeff"+text, binary.BigEndian)}
				if mark != "" || !strings.HasPrefix(text, "😀") {
					forms = append(forms, inUTF16(mark+text, binary.LittleEndian), inUTF16(mark+text, binary.BigEndian))
				}
				for _, data := range forms {
					if got, err := Decode([]byte(data)); string(got) != want || err != nil {
						t.Errorf("Decode(%.40q) = %.40q, %v", data, got, err)
					}
					if data == "\n\x00" { // one byte at a time, this is an empty line on a terminal
						continue
					}
					if got, err := scanAll(iotest.OneByteReader(strings.NewReader(data)), 1<<20); got != want || err != nil {
						t.Errorf("scanning %.40q by bytes: %.40q, %v", data, got, err)
					}
				}
			}
		}
	}
}

func TestDecode(t *testing.T) {
	for data, want := range map[string]string{
		"no end":                     "no end",
		"\xff":                       "ÿ",
		"# caf\xe9\r\na=données":     "# café\na=données",
		"\ufeffa\n\ufeff\ufeffb\n":   "a\nb\n",
		"a\r\r\nb\n\rc":              "a\n\nb\n\nc",
		"a\nb\x00=\x00":              "line 2: " + errNUL.Error(),
		"\x00\x00\x00\x00":           "line 1: " + errNUL.Error(),
		"\xff\xfea\x00\n\x00b":       "line 2: the file starts as UTF-16, but has an invalid or incomplete character; save the file as UTF-8",
		"\xff\xfea\x00\x00\xd8b\x00": "line 1: the file starts as UTF-16, but has an invalid or incomplete character; save the file as UTF-8",
	} {
		got, err := Decode([]byte(data))
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != want {
			t.Errorf("Decode(%q) = %q, want %q", data, got, want)
		}
	}
}

func TestLineLimit(t *testing.T) {
	if got, err := scanAll(strings.NewReader("1234\r\n1234\r\n1234"), 4); got != "1234\n1234\n1234\n" || err != nil {
		t.Errorf("lines at the limit: %q, %v", got, err)
	}
	for _, data := range []string{"1\n12345\n", "1\n12345", "1\r\n" + strings.Repeat("x", 100)} {
		got, err := scanAll(strings.NewReader(data), 4)
		if got != "1\n" || !errors.Is(err, ErrLineTooLong) || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%q: %q, %v", data, got, err)
		}
	}
}

// A line is returned without reading further input, which a terminal would wait for.
func TestScannerDoesNotReadAhead(t *testing.T) {
	for _, data := range []string{"\n", "a\n", "a\r"} {
		rest := strings.NewReader("b\n")
		if s := NewScanner(io.MultiReader(strings.NewReader(data), rest), 10); !s.Scan() || rest.Len() != 2 {
			t.Errorf("%q: error %v, %d bytes left", data, s.Err(), rest.Len())
		}
	}
}

func TestReadErrorDropsIncompleteLine(t *testing.T) {
	got, err := scanAll(io.MultiReader(strings.NewReader("a\nb"), iotest.ErrReader(os.ErrClosed)), 10)
	if got != "a\n" || err != os.ErrClosed {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestNewReaderKeepsBinaryInput(t *testing.T) {
	for data, want := range map[string]string{
		"a\x00b\x00\r\xe9\n":         "a\x00b\x00\r\xe9\n",
		"\xff\xfe\n":                 "\xff\xfe\n",
		"\xff\xfe\x00\x01\n":         "\xff\xfe\x00\x01\n",
		"\xef\xbb":                   "\xef\xbb",
		"\ufeffk:\xff\r\n":           "k:\xff\r\n",
		"\xff\xfe\xe9\x00\r\x00":     "é\r",
		"\xfe\xff\x00\xe9\x00\x00":   "é\x00",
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
		if errors.Is(err, ErrLineTooLong) || !utf8.Valid(text) || strings.ContainsAny(string(text), "\r\x00") {
			t.Fatalf("got %q, %v", text, err)
		}
		if again, err := Decode(text); string(again) != string(text) || err != nil {
			t.Fatalf("%q decodes again to %q, %v", text, again, err)
		}
	})
}
