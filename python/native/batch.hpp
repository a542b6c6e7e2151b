// Converts the records of an append. Their bytes are borrowed from the Python objects.
#pragma once

#include <span>
#include <vector>

#include "arguments.hpp"
#include "interpreter.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::python {

// Owns what converted records point to.
class RecordParts {
 public:
  // The caller keeps the arguments alive. The next call moves the headers of earlier records.
  Record convert(PyObject* value, PyObject* key, PyObject* headers, PyObject* timestamp_ms);

  // Of a varve.Record, a varve.StoredRecord or a value.
  Record convert(Ref owned);

  // Those of all records, in order.
  std::span<const Header> headers() const noexcept { return headers_; }

 private:
  void add_headers(PyObject* headers);
  void add_header(Ref name, Ref value);

  Loans loans_;
  std::vector<Header> headers_;
};

// The records of an iterable. Any thread may use them without the GIL.
class RecordBatch {
 public:
  explicit RecordBatch(PyObject* items);

  std::span<const Record> records() const noexcept { return records_; }

 private:
  RecordParts parts_;
  std::vector<Record> records_;
};

}  // namespace varve::inline v0::python
