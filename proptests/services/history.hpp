// The reads and writes of one S3 key, bucket or version, checked for linearizability. The value 0 means absent.
#pragma once
#include "proptests/services/workload.hpp"

namespace sd::servicesim {

class History {
 public:
  using Value = std::uint32_t;

  // Until it is confirmed, a write may take effect at any later time, or never.
  std::size_t begin_write(Time begin, Value value);
  void confirm(std::size_t write, Time end) { operations_[write].when.end = end; }
  void cancel(std::size_t write) { operations_[write].when.begin = never; }  // it was refused
  void read(Interval when, Value value) { operations_.push_back({when, value, false}); }

  // The written values that no confirmed write had certainly replaced at that time.
  std::set<Value> values_since(Time time) const;
  bool linearizable() const;
  std::string text() const;

 private:
  struct Operation {
    Interval when;
    Value value;
    bool writes;
  };
  using State = std::pair<std::string, Value>;  // a flag for each operation that is placed, and the value after them
  bool search(State state, std::set<State>& seen) const;

  std::vector<Operation> operations_;
};

}  // namespace sd::servicesim
