package memlimit

import "testing"

func TestOnlyUnchangedPagesOfTheExecutableAreReleased(t *testing.T) {
	const smaps = `1000-2000 r-xp 00000000 fe:00 7   /bin/gregor
Rss:                   4 kB
Anonymous:             0 kB
2000-3000 r--p 00001000 fe:00 7   /bin/gregor
Anonymous:             0 kB
3000-4000 r--p 00002000 fe:00 7   /bin/gregor
Anonymous:             4 kB
4000-5000 rw-p 00003000 fe:00 7   /bin/gregor
Anonymous:             0 kB
5000-6000 r--p 00000000 fe:00 8   /lib/other
Anonymous:             0 kB
6000-7000 r-xp 00000000 00:00 0
Anonymous:             0 kB
`
	if got := unchangedMappings(smaps, 0x1800); len(got) != 2 || got[0].start != 0x1000 || got[1].end != 0x3000 {
		t.Errorf("got %+v, want the first two", got)
	}
	if got := unchangedMappings(smaps, 0x6800); len(got) != 0 {
		t.Errorf("got %+v for code that was unpacked into memory", got)
	}
	ReleaseBinary() // the test goes on from the file
}
