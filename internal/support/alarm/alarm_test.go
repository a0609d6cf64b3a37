package alarm

import (
	"runtime"
	"testing"
	"time"
)

func TestAlarm(t *testing.T) {
	for _, realTime := range []bool{false, true} {
		called, released := make(chan struct{}, 3), make(chan struct{})
		a := New(realTime, func() {
			called <- struct{}{}
			<-released // a call that blocks delays neither the next one nor Close
		})
		if _, ofGo := a.(goAlarm); ofGo == (realTime && runtime.GOOS == "linux") {
			t.Errorf("real time %v: got %T", realTime, a)
		}
		for range 2 {
			a.Set(time.Hour)
			a.Set(time.Millisecond)
			<-called
		}
		const timeout = 50 * time.Millisecond
		began := time.Now()
		a.Set(timeout)
		a.Clear()
		inTime := time.Since(began) < timeout
		time.Sleep(2 * timeout)
		if inTime && len(called) > 0 {
			t.Errorf("real time %v: a cleared alarm has expired", realTime)
		}
		a.Close()
		close(released)
	}
}
