// Package alarm has timers for short timeouts that are set often and rarely expire.
//
// Setting a Go timer that is due before all others wakes a second thread to wait for it, and stopping the timer does not end
// that wait. A timer of the kernel costs one short system call for each, and wakes no thread unless it expires.
package alarm

import "time"

// An Alarm calls a function on a new goroutine when it expires. A call that is already due can follow Set, Clear or Close.
// The methods must not be called concurrently, or after Close.
type Alarm interface {
	// Set makes the alarm expire once, after d, which must be positive.
	Set(d time.Duration)
	// Clear undoes Set.
	Clear()
	// Close clears the alarm and releases its resources.
	Close()
}

// New returns an Alarm that is not set. With realTime, it uses a timer of the kernel if one is available. Otherwise it also works
// on the virtual time of tests.
func New(realTime bool, f func()) Alarm {
	if realTime {
		a, err := newKernelAlarm(f)
		if err == nil {
			return a
		}
	}
	a := goAlarm{time.AfterFunc(time.Hour, f)}
	a.Clear()
	return a
}

type goAlarm struct{ timer *time.Timer }

// Set implements Alarm.
func (a goAlarm) Set(d time.Duration) { a.timer.Reset(d) }

// Clear implements Alarm.
func (a goAlarm) Clear() { a.timer.Stop() }

// Close implements Alarm.
func (a goAlarm) Close() { a.Clear() }
