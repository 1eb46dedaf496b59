// The values that a part of a file system may have: a name, a range of a file, or whether a file reaches that range.
//
// A read may see every write that began before it ended, unless a later write certainly replaced that one. This is
// weaker than linearizability, because NFS may lose an unstable write that a read has already seen.
#pragma once
#include <algorithm>

#include "proptests/services/workload.hpp"

namespace sd::servicesim {

// One call, shared by the registers that it writes.
struct Update {
  Interval when;  // `begin` is `never` if it certainly had no effect
  bool succeeded = false;
  Time durable = never;  // when the client learned that
};

struct View {
  Interval when;
  Time lossless_since = never;  // updates that began earlier may be lost unless they are durable
};

class Register {
 public:
  using Value = std::uint32_t;
  void write(std::shared_ptr<const Update> update, Value value) { writes_.emplace_back(std::move(update), value); }
  void cancel(const Update& update) {
    std::erase_if(writes_, [&](const auto& write) { return write.first.get() == &update; });
  }

  std::set<Value> values(const View& view) const {
    Time replaced = 0;
    for (const auto& [update, value] : writes_) {
      const bool kept = update->succeeded && update->when.begin > view.lossless_since;
      if ((kept ? update->when.end : update->durable) <= view.when.begin)
        replaced = std::max(replaced, update->when.begin);
    }
    std::set<Value> possible;
    if (replaced == 0) possible.insert(0);
    for (const auto& [update, value] : writes_)
      if (update->when.begin < view.when.end && update->when.end > replaced) possible.insert(value);
    return possible;
  }

 private:
  std::vector<std::pair<std::shared_ptr<const Update>, Value>> writes_;
};

}  // namespace sd::servicesim
