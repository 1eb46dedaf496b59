// Which data objects of a disk exist, and whose they are, as far as its owner has loaded that: the index in memory.
//
// The index lies in index objects, which are replicated like all others. Its entry for a data object has 8 bytes: the
// disk's vid if the object is its own, 0 if not; and the pieces that its own object lacks, because they were shared
// with an ancestor when it was made and nobody has written there since. It is loaded by pages of one block. In memory
// an entry of 0 is replaced by the vid of the ancestor whose object the disk shares, if it shares one.
//
// From trim_level on, vid 0 with all pieces missing is a tombstone: the object was trimmed, and reads as zeros whatever
// the ancestors have. In memory it has no owner, and `base` is the entry whose index holds the tombstone.
//
// From lost_entries_level on, a lost entry (core/base/index_entry.hpp) stands for an object whose blocks are all lost.
// No replica stores it. In memory the VDI is its owner.
//
// This class only keeps what is known and who waits for what; the volume reads and writes the blocks. Waiters are the
// volume's numbers: operations that want to know whether an object exists, and requests for a map of many.
//
// States of a page: unknown -> loading -> loaded, and back to unknown when loading fails.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/index_entry.hpp"
#include "core/base/limits.hpp"
#include "core/base/payload.hpp"

namespace sd {

// Parts of an object, each of limits::piece_size: a bit for each, the lowest for the first.
using Pieces = std::uint32_t;
// Those that hold any byte of the range.
constexpr Pieces pieces_touched(std::uint32_t offset, std::uint32_t length) {
  if (length == 0) return 0;
  const std::uint32_t first = offset / limits::piece_size, last = (offset + length - 1) / limits::piece_size;
  return static_cast<Pieces>((std::uint64_t{2} << last) - (std::uint64_t{1} << first));
}
// Those of which the range holds every byte.
constexpr Pieces pieces_covered(std::uint32_t offset, std::uint32_t length) {
  const std::uint32_t first = (offset + limits::piece_size - 1) / limits::piece_size,
                      end = (offset + length) / limits::piece_size;
  return end <= first ? 0 : static_cast<Pieces>((std::uint64_t{1} << end) - (std::uint64_t{1} << first));
}

class ObjectMap {
 public:
  static constexpr std::uint32_t page_entries = limits::block_size / limits::index_entry_size;
  static constexpr std::uint32_t page_of(std::uint32_t index) { return index / page_entries; }

  // Where a page or an entry lies: in which of the disk's index objects, and at which byte of it.
  struct Place {
    std::uint32_t index_object = 0;
    std::uint32_t offset = 0;
  };
  static Place place_of_page(std::uint32_t page);
  static Place place_of_entry(std::uint32_t index);

  // What is known of a data object.
  struct Object {
    Vid owner = 0;       // 0: there is none
    Pieces missing = 0;  // of the disk's own: see above
    Vid base = 0;        // the ancestor who has them, or has them from his
    // Through how many further objects a read may have to go, from one ancestor to the next, for what is missing here
    // or at the owner.
    std::uint32_t depth = 0;
    bool lost = false;
    bool doubted = false;       // see IndexEntry
    NodeTag awaited = no_node;  // likewise
    friend bool operator==(const Object&, const Object&) = default;
  };

  static constexpr Object tombstone_of(Vid vid) { return {0, 0, vid, 0}; }
  static constexpr Object lost_of(Vid vid) { return {vid, 0, 0, 0, true}; }

  // What waited for a page, in the order of arrival.
  struct Waiters {
    std::vector<std::uint64_t> operations;
    std::vector<std::uint64_t> requests;
  };

  // --- Loading
  // True if the caller has to read this page now; it counts as loading from then on.
  bool begin_load(std::uint32_t page);
  bool loading(std::uint32_t page) const;
  bool loaded(std::uint32_t page) const;
  // Likewise; if it is not, `unknown_pages` names it from now on until it is loading.
  bool want(std::uint32_t page);
  // `objects`: all of the page. If it was forgotten meanwhile, it stays unloaded and keeps its waiters.
  Waiters on_loaded(std::uint32_t page, std::vector<Object> objects);
  // Of a page of the index of `vid` as it is stored. What ancestors have is not known yet.
  static std::vector<Object> entries_of(const Payload& block, Vid vid);
  static std::string encode_entry(const Object& object);
  // What the index of `vid` stores for an object that it has, or shares.
  static IndexEntry entry_of(const Object& object, Vid vid);
  static Object object_of(const IndexEntry& entry, Vid vid);  // what ancestors have is not known yet
  // An answer to IoRequest::Kind::owners: owner, base and depth of each object. What it does not tell is zero.
  static constexpr std::uint32_t answer_size = 12;
  static std::string encode_answer(const std::vector<Object>& objects);
  static std::vector<Object> decode_answer(const Payload& answer, std::size_t count);
  static std::vector<Vid> decode_owners(const Payload& answer);  // only those, of all that it holds
  // It cannot be read: the page is unknown again.
  Waiters on_failed(std::uint32_t page);
  // Those that somebody asked for and that are not loading.
  std::vector<std::uint32_t> unknown_pages() const;

  void wait(std::uint32_t page, std::uint64_t operation);
  void wait_for_map(std::uint32_t page, std::uint64_t request);
  // The node may serve again: the waiters of loaded pages, taken out page by page in ascending order.
  std::vector<Waiters> take_waiters_of_loaded();

  // The page may have changed: what is loaded, or is being loaded, is read again when it is wanted.
  void forget(std::uint32_t page);
  // Forgets pages that nobody waits for, until no more than so many are left.
  void trim(std::size_t most);

  // --- Entries
  // The page is loaded, and none of its objects exists.
  bool empty(std::uint32_t page) const;
  // No object if there is none, or if the page is not loaded.
  Object object(std::uint32_t index) const;
  Vid owner(std::uint32_t index) const { return object(index).owner; }
  // Sets bit i, for each i below `count`, if object `first` + i has an owner.
  void mark_existing(std::uint32_t first, std::uint32_t count, std::byte* bits) const;
  // An operation waits for the entry to be written. True if it is the first: the caller has to write it now.
  bool begin_write(std::uint32_t index, std::uint64_t operation);
  bool is_writing(std::uint32_t index) const { return writing_.contains(index); }
  void begin_write(std::uint32_t index) { writing_[index]; }  // nobody waits
  // It was written, and this is the object now; or it failed: none. The operations that waited, in order of arrival.
  std::vector<std::uint64_t> on_written(std::uint32_t index, const Object& object);
  // An entry was written for which no operation waited here.
  void put(std::uint32_t index, const Object& object) { set(pages_[page_of(index)], index, object); }

 private:
  struct Lack {
    Pieces missing = 0;
    Vid base = 0;
    std::uint32_t depth = 0;
    bool lost = false, doubted = false;
    NodeTag awaited = no_node;
  };
  struct Page {
    bool loaded = false, loading = false;
    bool outdated = false;                                  // the load in flight
    std::vector<Vid> owners;                                // one for each entry; empty: all are 0
    std::vector<Lack> lacks;                                // likewise; empty: nothing is missing anywhere
    std::vector<std::pair<std::uint32_t, Object>> written;  // while loading: what is read may be from before that
    Waiters waiters;
  };
  static void set(Page& page, std::uint32_t index, const Object& object);
  std::map<std::uint32_t, Page> pages_;
  std::uint32_t trimmed_to_ = 0;
  std::map<std::uint32_t, std::vector<std::uint64_t>> writing_;
};

}  // namespace sd
