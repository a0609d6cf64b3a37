package human

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestParseTime(t *testing.T) {
	f := func(zoneName, text, want string) {
		t.Helper()
		zone, err := time.LoadLocation(zoneName)
		if err != nil {
			t.Fatal(err)
		}
		at, _, err := ParseTime(text, zone)
		got := at.UTC().Format(time.RFC3339Nano)
		if err != nil {
			got = fmt.Sprint(err)
		}
		if !strings.HasSuffix(got, want) {
			t.Errorf("%q in %s: got %s, want %s", text, zoneName, got, want)
		}
	}
	f("Europe/Berlin", "2027-01-07 9:20", "2027-01-07T08:20:00Z")
	f("Europe/Berlin", "2027-7-7t09:20", "2027-07-07T07:20:00Z")
	f("Asia/Tokyo", "2027-01-08 03:00:00,000", "2027-01-07T18:00:00Z")
	f("Asia/Tokyo", "2027-01-08 3:00:00.123456", "2027-01-07T18:00:00.123456Z")
	f("Asia/Tokyo", "2027-01-08", "2027-01-07T15:00:00Z")
	for _, zone := range []string{"Z", " UTC", " gmt", "+00:00"} {
		f("Asia/Tokyo", "2027-01-08 3:00"+zone, "2027-01-08T03:00:00Z")
	}
	for _, zone := range []string{"-03:30", " -0330", " UTC-3:30"} {
		f("Asia/Tokyo", "2027-01-08 3:00:00,5"+zone, "2027-01-08T06:30:00.5Z")
	}

	f("Europe/Berlin", "2026-10-25 1:59", "2026-10-24T23:59:00Z")
	f("Europe/Berlin", "2026-10-25 2:30", "occurs twice in the time zone Europe/Berlin, because the clocks change then: "+
		"write 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00")
	f("Europe/Berlin", "2026-10-25 3:00", "2026-10-25T02:00:00Z")
	f("Europe/Berlin", "2026-03-29 2:30", "does not exist in the time zone Europe/Berlin, because the clocks change then: "+
		"write 2026-03-29T02:30:00+01:00 or 2026-03-29T02:30:00+02:00")
	f("America/Sao_Paulo", "2018-11-04", "2018-11-04T03:00:00Z") // the day began at 1:00

	for _, text := range []string{"", "2027", "2027-02-30", "2027-13-01", "2027-01-08 24:00", "2027-01-08 3:60", "2027-01-08 3",
		"2027-01-08 3:00 pm", "2027-01-08 3:00 CET", "2027-01-08 3:00+25", "2027-01-08-03:00", "08.01.2027"} {
		if at, _, err := ParseTime(text, time.UTC); !errors.Is(err, ErrNoTime) {
			t.Errorf("%q: got %v and %v", text, at, err)
		}
	}
}
