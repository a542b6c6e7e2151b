package varve

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err error, status int) *Error {
	t.Helper()
	var found *Error
	if !errors.As(err, &found) || found.Status != status {
		t.Fatalf("got the error %v, expected the status %d", err, status)
	}
	return found
}

func equal[T any](t *testing.T, got, expected T) {
	t.Helper()
	if !reflect.DeepEqual(got, expected) {
		t.Fatalf("got %v, expected %v", got, expected)
	}
}

func valueAt(offset uint64) []byte { return []byte(fmt.Sprintf("value %d\x00", offset)) }

func open(t *testing.T, directory string, count uint64) Log {
	t.Helper()
	log, err := Open(directory)
	succeeds(t, err)
	t.Cleanup(func() { succeeds(t, log.Close()) })
	for offset := uint64(0); offset < count; offset++ {
		succeeds(t, log.AppendAt(offset, valueAt(offset)))
	}
	return log
}

func TestReadsOneRecordAndARange(t *testing.T) {
	log := open(t, t.TempDir(), 5)
	value, err := log.Read(3)
	succeeds(t, err)
	equal(t, value, valueAt(3))
	values, err := log.ReadRange(Range{1, 3})
	succeeds(t, err)
	equal(t, values, [][]byte{valueAt(1), valueAt(2)})
	values, err = log.ReadBackwards(Range{3, 100})
	succeeds(t, err)
	equal(t, values, [][]byte{valueAt(4), valueAt(3)})
	_, err = log.ReadRange(Range{3, 1})
	fails(t, err, InvalidArgument)

	appended := make(chan error)
	go func() { appended <- log.AppendAt(5, []byte{}) }()
	values, err = log.ReadRange(Range{4, 6})
	succeeds(t, <-appended)
	succeeds(t, err)
	equal(t, values, [][]byte{valueAt(4), {}})
}

func TestValuesHaveBinaryNames(t *testing.T) {
	log := open(t, t.TempDir(), 0)
	large := bytes.Repeat([]byte{7}, 1000)
	succeeds(t, log.Store([]byte{0, 1}, large))
	succeeds(t, log.Store([]byte{0, 255}, []byte{}))
	for name, expected := range map[string][]byte{"\x00\x01": large, "\x00\xff": {}, "\x00": nil} {
		value, err := log.Load([]byte(name))
		succeeds(t, err)
		equal(t, value, expected)
	}
	fails(t, log.Store([]byte{}, large), InvalidArgument)
}

func TestABackupIsVerifiedAndRestored(t *testing.T) {
	folder := t.TempDir()
	offsets, err := open(t, folder+"/log", 20).Backup(folder + "/backup")
	succeeds(t, err)
	equal(t, offsets, Range{0, 20})
	report, err := Verify(folder + "/backup")
	succeeds(t, err)
	equal(t, report, Report{Records: 20})
	succeeds(t, Restore(folder+"/backup", folder+"/restored"))
	fails(t, Restore(folder+"/backup", folder+"/restored"), -int(syscall.ENOTEMPTY))
	value, err := open(t, folder+"/restored", 0).Read(19)
	succeeds(t, err)
	equal(t, value, valueAt(19))

	const segment = "00000000000000000000.log"
	path := filepath.Join(folder, "backup", segment)
	stored, err := os.ReadFile(path)
	succeeds(t, err)
	stored[bytes.Index(stored, valueAt(7))] ^= 1
	succeeds(t, os.WriteFile(path, stored, 0))
	report, err = Verify(folder + "/backup")
	equal(t, fails(t, err, Corrupt).Damaged(), Range{7, 8})
	equal(t, report.Damage, []Damage{{segment, Range{7, 8}}})
	fails(t, Restore(folder+"/backup", folder+"/other"), Corrupt)
}

func TestMetricsCountAppends(t *testing.T) {
	metrics, err := open(t, t.TempDir(), 3).Metrics(`a "b"`)
	succeeds(t, err)
	equal(t, metrics.Values["varve_records_appended_total"], 3)
	equal(t, metrics.Values["varve_durable_append_seconds"], 3)
	equal(t, strings.Contains(metrics.Text, `varve_end_offset{log="a \"b\""} 3`+"\n"), true)
}

// Only the test locks its threads, to be sure that they differ.
func TestAnErrorIsReadOnAnotherThread(t *testing.T) {
	log := open(t, t.TempDir(), 2)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var failedOn int
	failure := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread ends with the goroutine.
		failedOn = syscall.Gettid()
		failure <- log.AppendAt(0, nil)
	}()
	conflict := fails(t, <-failure, Conflict)
	equal(t, failedOn != syscall.Gettid(), true)

	_, err := log.Read(9) // This thread's last error is another one.
	equal(t, fails(t, err, OffsetOutOfRange).Available(), Range{0, 2})
	end, known := conflict.ActualEnd()
	equal(t, known && end == 2, true)
	equal(t, conflict.Available(), Range{})
	equal(t, conflict.Error() != err.Error() && strings.Contains(conflict.Error(), "2"), true)
}

func TestEachGoroutineGetsItsOwnErrors(t *testing.T) {
	const goroutines, calls = 32, 200
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	log := open(t, t.TempDir(), 1)
	type failure struct {
		offset uint64
		err    error
	}
	failures := make(chan failure, goroutines*calls)
	for first := uint64(1); first <= goroutines*calls; first += calls {
		go func(first uint64) {
			for offset := first; offset < first+calls; offset++ {
				_, err := log.Read(offset)
				runtime.Gosched()
				failures <- failure{offset, err}
			}
		}(first)
	}
	var all []failure
	for len(all) < goroutines*calls {
		all = append(all, <-failures)
	}
	for _, one := range all {
		err := fails(t, one.err, OffsetOutOfRange)
		equal(t, err.Available(), Range{0, 1})
		if !strings.Contains(err.Error(), fmt.Sprintf("offset %d is", one.offset)) {
			t.Fatalf("the read of offset %d got the error %v", one.offset, err)
		}
	}
}

// fill takes all free space with one file.
func fill(t *testing.T, path string) {
	file, err := os.Create(path)
	succeeds(t, err)
	defer file.Close()
	for _, size := range []int{1 << 20, 1 << 10} {
		for block := make([]byte, size); err == nil; {
			_, err = file.Write(block)
		}
		equal(t, errors.Is(err, syscall.ENOSPC), true)
		err = nil
	}
}

func TestAFullDiskStopsOnlyWhatNeedsSpace(t *testing.T) {
	disk := os.Getenv("VARVE_SMALL_DISK")
	if disk == "" {
		t.Fatal("set VARVE_SMALL_DISK to an empty file system that the test may fill")
	}
	log := open(t, disk+"/log", 1)
	large := make([]byte, 200_000)
	succeeds(t, log.AppendAt(1, large))
	fill(t, disk+"/filler")
	end := uint64(2)
	var err error
	for ; err == nil; end++ {
		err = log.AppendAt(end, large)
	}
	end--
	fails(t, err, NoSpace)
	_, err = log.Backup(disk + "/backup")
	fails(t, err, NoSpace)

	value, err := log.Read(end - 1)
	succeeds(t, err)
	equal(t, value, large)
	report, err := Verify(disk + "/log")
	succeeds(t, err)
	equal(t, report.Records, end)
	metrics, err := log.Metrics("log")
	succeeds(t, err)
	equal(t, metrics.Values["varve_appends_refused_total"], 1)
	elsewhere := t.TempDir()
	offsets, err := log.Backup(elsewhere)
	succeeds(t, err)
	equal(t, offsets, Range{0, end})
	fails(t, Restore(elsewhere, disk+"/restored"), NoSpace)

	succeeds(t, os.Remove(disk+"/filler"))
	succeeds(t, log.AppendAt(end, large))
	succeeds(t, Restore(elsewhere, disk+"/restored"))
}
