// Package varve binds a part of varve's C API, as a model for Go services. No call locks its goroutine
// to a thread: each C wrapper below returns the status and the error together.
package varve

/*
#include <varve/c.h>

typedef const varve_error** error_out;

static int open_log(const char* directory, varve_log** log, error_out error) {
  return varve_error_take(varve_open(directory, NULL, log), error);
}
static int close_log(varve_log* log, error_out error) {
  return varve_error_take(varve_close(log), error);
}
// cgo refuses a pointer to Go memory that holds other pointers, so the record is built here.
static int append_at(varve_log* log, uint64_t offset, varve_bytes value, error_out error) {
  const varve_record record = {.value = value};
  const varve_append_options options = {.flags = VARVE_EXPECT_END, .expected_end = offset};
  return varve_error_take(varve_append_with(log, &record, 1, &options, NULL), error);
}
static int read_one(varve_log* log, uint64_t offset, const varve_record_view** record,
                    error_out error) {
  return varve_error_take(varve_read_one(log, offset, record), error);
}
static int open_until(varve_log* log, uint64_t from, uint64_t until, uint32_t flags,
                      varve_reader** reader, error_out error) {
  return varve_error_take(varve_reader_open_until(log, from, until, flags, reader), error);
}
static int wait_next(varve_reader* reader, const varve_record_view** record, error_out error) {
  return varve_error_take(varve_reader_next(reader, -1, record), error);
}
static int store_value(varve_log* log, varve_bytes name, varve_bytes value, error_out error) {
  return varve_error_take(varve_value_store_binary(log, name, value), error);
}
static int load_value(varve_log* log, varve_bytes name, void* buffer, size_t capacity, size_t* size,
                      error_out error) {
  return varve_error_take(varve_value_load_binary(log, name, buffer, capacity, size), error);
}
static int back_up(varve_log* log, const char* directory, varve_range* offsets, error_out error) {
  return varve_error_take(varve_backup(log, directory, NULL, offsets), error);
}
static int restore(const char* backup, const char* directory, error_out error) {
  return varve_error_take(varve_restore_backup(backup, directory, NULL, NULL), error);
}
static int verify(const char* directory, const varve_verify_report** report, error_out error) {
  return varve_error_take(varve_verify(directory, report), error);
}
static int collect(const char* name, varve_log* log, const varve_metrics** metrics, error_out error) {
  const varve_named_log named = {name, log};
  return varve_error_take(varve_metrics_collect(&named, 1, metrics), error);
}
*/
import "C"

import (
	"runtime"
	"unsafe"
)

// Some values of Error.Status. A negative one is a negated errno.
const (
	OffsetOutOfRange = C.VARVE_ERROR_OFFSET_OUT_OF_RANGE
	Corrupt          = C.VARVE_ERROR_CORRUPT
	InvalidArgument  = C.VARVE_ERROR_INVALID_ARGUMENT
	NoSpace          = C.VARVE_ERROR_NO_SPACE
	Conflict         = C.VARVE_ERROR_CONFLICT
)

// Range holds the offsets from Begin up to End, which is excluded.
type Range struct{ Begin, End uint64 }

func rangeOf(from *C.varve_range) Range {
	if from == nil {
		return Range{}
	}
	return Range{uint64(from.begin), uint64(from.end)}
}

// Error owns a varve_error, and reads it on whichever thread asks.
type Error struct {
	Status int
	owned  *C.varve_error
}

func errorOf(status C.int, owned *C.varve_error) error {
	if owned == nil {
		return nil
	}
	err := &Error{int(status), owned}
	runtime.SetFinalizer(err, func(err *Error) { C.varve_error_free(err.owned) })
	return err
}

// call runs one wrapper, and returns its error.
func call(wrapper func(C.error_out) C.int) error {
	var owned *C.varve_error
	status := wrapper(&owned)
	return errorOf(status, owned)
}

func (err *Error) Error() string {
	defer runtime.KeepAlive(err)
	return C.GoString(err.owned.message)
}

// Damaged returns the offsets that cannot be read, or an empty range.
func (err *Error) Damaged() Range {
	defer runtime.KeepAlive(err)
	return rangeOf(err.owned.damaged_offsets)
}

// Available returns the offsets that the log had, or an empty range.
func (err *Error) Available() Range {
	defer runtime.KeepAlive(err)
	return rangeOf(err.owned.available_offsets)
}

// ActualEnd returns the offset that a conflicting append would have got.
func (err *Error) ActualEnd() (end uint64, known bool) {
	defer runtime.KeepAlive(err)
	if err.owned.actual_end == nil {
		return 0, false
	}
	return uint64(*err.owned.actual_end), true
}

// borrow keeps nil absent, and an empty slice present.
func borrow(from []byte) C.varve_bytes {
	if from == nil {
		return C.varve_bytes{}
	}
	if len(from) == 0 {
		return C.varve_bytes{data: unsafe.Pointer(new(byte))}
	}
	return C.varve_bytes{data: unsafe.Pointer(&from[0]), size: C.size_t(len(from))}
}

func copyOf(from C.varve_bytes) []byte {
	if from.data == nil {
		return nil
	}
	return C.GoBytes(from.data, C.int(from.size))
}

// text returns a C string in Go's memory, which needs no free.
func text(from string) *C.char {
	return (*C.char)(unsafe.Pointer(&append([]byte(from), 0)[0]))
}

// Log is an open log. Goroutines may share it, except during Close.
type Log struct{ handle *C.varve_log }

// Open opens or creates a log with default settings.
func Open(directory string) (Log, error) {
	var handle *C.varve_log
	err := call(func(e C.error_out) C.int { return C.open_log(text(directory), &handle, e) })
	return Log{handle}, err
}

// Close makes all records durable and frees the log.
func (log Log) Close() error {
	return call(func(e C.error_out) C.int { return C.close_log(log.handle, e) })
}

// AppendAt durably appends a record if the log ends at that offset.
func (log Log) AppendAt(offset uint64, value []byte) error {
	return call(func(e C.error_out) C.int {
		return C.append_at(log.handle, C.uint64_t(offset), borrow(value), e)
	})
}

// Read returns the value of the record at that offset.
func (log Log) Read(offset uint64) ([]byte, error) {
	var record *C.varve_record_view
	err := call(func(e C.error_out) C.int {
		return C.read_one(log.handle, C.uint64_t(offset), &record, e)
	})
	if err != nil {
		return nil, err
	}
	defer C.varve_record_free(record)
	return copyOf(record.value), nil
}

// ReadRange returns the values at those offsets, and waits for any that are still to come.
func (log Log) ReadRange(offsets Range) ([][]byte, error) {
	return log.readValues(offsets.Begin, offsets.End, 0)
}

// ReadBackwards returns the values of a range, newest first. It does not wait.
func (log Log) ReadBackwards(offsets Range) ([][]byte, error) {
	return log.readValues(offsets.End, offsets.Begin, C.VARVE_READ_NEWEST_FIRST)
}

func (log Log) readValues(from, until uint64, flags C.uint32_t) (values [][]byte, err error) {
	var reader *C.varve_reader
	var record *C.varve_record_view
	err = call(func(e C.error_out) C.int {
		return C.open_until(log.handle, C.uint64_t(from), C.uint64_t(until), flags, &reader, e)
	})
	if err != nil {
		return nil, err
	}
	defer C.varve_reader_close(reader)
	for {
		err = call(func(e C.error_out) C.int { return C.wait_next(reader, &record, e) })
		if record == nil {
			return values, err
		}
		values = append(values, copyOf(record.value))
	}
}

// Store durably replaces a value, or removes it if that is nil.
func (log Log) Store(name, value []byte) error {
	return call(func(e C.error_out) C.int {
		return C.store_value(log.handle, borrow(name), borrow(value), e)
	})
}

// Load returns a value, or nil if there is none.
func (log Log) Load(name []byte) ([]byte, error) {
	for buffer := make([]byte, 64); ; {
		var size C.size_t
		var owned *C.varve_error
		status := C.load_value(log.handle, borrow(name), unsafe.Pointer(&buffer[0]),
			C.size_t(len(buffer)), &size, &owned)
		if status != C.VARVE_OK {
			return nil, errorOf(status, owned)
		}
		if int(size) <= len(buffer) {
			return buffer[:size], nil
		}
		buffer = make([]byte, size)
	}
}

// Backup copies the log to an empty directory, and returns the offsets of the copy.
func (log Log) Backup(directory string) (Range, error) {
	var offsets C.varve_range
	err := call(func(e C.error_out) C.int { return C.back_up(log.handle, text(directory), &offsets, e) })
	return rangeOf(&offsets), err
}

// Restore copies a backup to an empty directory.
func Restore(backup, directory string) error {
	return call(func(e C.error_out) C.int { return C.restore(text(backup), text(directory), e) })
}

// Damage is durable data that is damaged or missing.
type Damage struct {
	File    string
	Offsets Range
}

// Report is what Verify found.
type Report struct {
	Records uint64
	Damage  []Damage
}

// Verify checks every byte of a log. It returns a report also with the status Corrupt.
func Verify(directory string) (report Report, err error) {
	var found *C.varve_verify_report
	err = call(func(e C.error_out) C.int { return C.verify(text(directory), &found, e) })
	if found == nil {
		return report, err
	}
	defer C.varve_verify_report_free(found)
	report.Records = uint64(found.records)
	for _, damage := range unsafe.Slice(found.damage, found.damage_count) {
		report.Damage = append(report.Damage, Damage{C.GoString(damage.file), rangeOf(&damage.offsets)})
	}
	return report, err
}

// Metrics has the values by name, and the reply to a Prometheus scrape.
type Metrics struct {
	Values map[string]uint64
	Text   string
}

// Metrics returns the log's metrics, with that name as their label.
func (log Log) Metrics(name string) (Metrics, error) {
	var found *C.varve_metrics
	err := call(func(e C.error_out) C.int { return C.collect(text(name), log.handle, &found, e) })
	if err != nil {
		return Metrics{}, err
	}
	defer C.varve_metrics_free(found)
	values := map[string]uint64{}
	for _, metric := range unsafe.Slice(found.items, found.count) {
		values[C.GoString(metric.name)] = uint64(metric.value)
	}
	return Metrics{values, C.GoString(found.prometheus_text)}, nil
}
