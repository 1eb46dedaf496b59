// A sparse data file and a metadata file for each object.
#pragma once
#include "core/store/checkpoint.hpp"
#include "core/store/layout.hpp"
#include "core/store/write_back.hpp"

namespace sd::store_detail {

class FileLayout final : public Layout {
 public:
  FileLayout(Context& context, ObjectCache& cache, JournalWriter& journal, Directories& directories)
      : context_(context), cache_(cache), journal_(journal), directories_(directories) {}

  bool covers(const Object& o, std::uint64_t sequence) const override;
  void load(Object& o, bool replaying) override;
  void on_load(Object& o, DiskDone&& done, bool replaying) override;
  FileId data_file(ObjectKey key) const override { return object_file(key); }
  void write_back(Object& o) override;
  void on_written(std::uint32_t id, std::uint32_t, const DiskDone& done, WriteBack& round) override {
    round.on_apply(cache_.by_id(id), done);
  }
  std::unique_ptr<Checkpoint> begin_checkpoint(std::uint64_t through, const journal::Point& tail,
                                               std::vector<Object*> changed) override;

 private:
  void read_meta(const Object& o);
  DiskOp take_extents(Object& o, std::size_t& next) const;

  Context& context_;
  ObjectCache& cache_;
  JournalWriter& journal_;
  Directories& directories_;
};

}  // namespace sd::store_detail
