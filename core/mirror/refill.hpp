// Puts an object of the cut together that the primary cannot read, and gives its VDI the lost blocks back.
//
// Each piece is read from the cut. If that fails it is fetched from the target, which has only the blocks that have
// not changed since the base. For each block that is still missing, both are tried again. The result is offered to the
// VDI. If that fails, the next transfer repeats it, since the failed read has reported the damage again.
#pragma once
#include <map>
#include <utility>

#include "core/mirror/change_scan.hpp"
#include "core/mirror/delta.hpp"

namespace sd::mirror {

class Refill {
 public:
  Refill(const ChangeScan& scan, std::uint64_t ticket, const Work& work);

  static bool owns(Step step) { return step == Step::find_lost || step == Step::fetch || step == Step::refill; }
  // `bytes` is empty if the request has failed.
  void on_reply(const Subject& subject, std::string_view bytes);
  Queries take_queries() { return std::exchange(out_, {}); }
  bool done() const { return pieces_.empty(); }
  // When it is done. Nothing if neither side has some block.
  std::optional<SparseObject> take_object();

 private:
  struct Piece {  // has one request in flight
    std::string data = {};
    std::uint32_t valid = 0;  // a bit for each block
    std::uint32_t unit = limits::piece_size;
  };

  std::uint32_t length_at(std::uint32_t offset, std::uint32_t unit) const;
  void read(std::uint32_t offset, std::uint32_t unit);
  void keep(Piece& piece, Step step, std::uint32_t offset, std::string_view bytes) const;
  void continue_at(std::uint32_t begin, std::uint32_t offset);

  const std::uint64_t ticket_;
  const Work work_;
  const client::MirrorPlace place_;
  const std::string snapshot_;
  std::map<std::uint32_t, Piece> pieces_;  // by offset
  SparseObject object_;
  bool complete_ = true;
  Queries out_;
};

}  // namespace sd::mirror
