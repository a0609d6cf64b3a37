package alarm

import (
	"errors"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A kernelAlarm is a timerfd, for which a goroutine waits in Go's network poller.
type kernelAlarm struct {
	fd     int
	file   *os.File // owns fd
	reader sync.WaitGroup
}

func newKernelAlarm(f func()) (Alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	a := &kernelAlarm{fd: fd, file: os.NewFile(uintptr(fd), "alarm")}
	err = errors.Join(a.set(0), a.file.SetDeadline(time.Time{})) // a sandbox or the poller may reject the timer
	if err != nil {
		return nil, errors.Join(err, a.file.Close())
	}
	a.reader.Go(func() {
		var expirations [8]byte
		for {
			_, err := a.file.Read(expirations[:])
			if err != nil {
				return
			}
			go f()
		}
	})
	return a, nil
}

func (a *kernelAlarm) set(d time.Duration) error {
	return unix.TimerfdSettime(a.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
}

// Set implements Alarm. The call cannot fail once it has succeeded for this descriptor.
func (a *kernelAlarm) Set(d time.Duration) { _ = a.set(d) }

// Clear implements Alarm.
func (a *kernelAlarm) Clear() { a.Set(0) }

// Close implements Alarm.
func (a *kernelAlarm) Close() {
	a.file.Close()
	a.reader.Wait()
}
