// After a failed sync, Linux keeps pages in its cache that never reach the medium. A process cannot tell whether that
// has happened to its predecessor. So it must evict or overwrite what that one has left unsynced, before it reads it.
#pragma once
#include <map>
#include <set>

#include "core/file_io/write_ledger.hpp"

namespace sd::sim {

class InheritedPages {
 public:
  void on_process_died(const WriteLedger& ledger);
  // False if the operation reads such a page.
  [[nodiscard]] bool admit(const DiskOp& op);

 private:
  std::map<FileId, std::set<std::uint64_t>> pages_;
};

}  // namespace sd::sim
