// What a disk shares with the frozen entries that it began with (cluster::Vdi::parent), and what its owner has asked of
// them. The questions travel as requests of a client do: an ancestor may have another owner.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "core/replication/context.hpp"
#include "core/volume/io.hpp"
#include "core/volume/object_map.hpp"

namespace sd {

// To an ancestor; the answer comes back to the volume of `asker`, by `id`.
struct AncestorRequest {
  Vid asker = 0;
  std::uint64_t id = 0;
  IoRequest request;
};

namespace volume_detail {

class Ancestors {
 public:
  struct Question {
    enum class Why : std::uint8_t {
      read,    // about: an operation
      recall,  // likewise
      span,    // several operations: see SharedReads
      page,    // of the index
      copy,    // a data object
      layer,   // likewise
    } why{};
    std::uint64_t about = 0;
    Vid from = 0;                // read, span, copy: which ancestor
    std::uint32_t offset = 0;    // span, copy: within the object
    std::uint64_t revision = 0;  // of the ancestors, when it was asked
    std::uint64_t asked_at = 0;  // log index
  };

  explicit Ancestors(const replication::Context& context) : context_(context) {
    on_state();
    take_revision();
  }

  void on_state();
  // True once after a loss, or its end, has changed an ancestor. Nothing that they have replied so far counts.
  bool take_revision();
  bool is_outdated(const Question& question) const { return question.revision != revision_; }
  void begin_input(std::vector<AncestorRequest>& out) { out_ = &out; }
  // There are some.
  bool any() const { return parent_ != 0; }
  // The entry is an ancestor and a snapshot that is not deleted. `vid` was an ancestor at some time.
  bool is_snapshot(Vid vid) const;
  // The ancestor to ask for data that `source` had when the index was read; 0: there is none. A deleted snapshot may
  // have moved its blocks to a nearer one since, so only its children read from it.
  Vid target(Vid source) const;
  // Bytes of the data object, from its front, that the VDI shares with target(source).
  std::uint32_t shared(std::uint32_t index, Vid source) const;

  // Reads a range within shared() from target(source). The reply is not_found if that snapshot has been deleted
  // meanwhile; the caller then retries.
  void read(Question question, Vid source, std::uint32_t index, std::uint32_t offset, std::uint32_t length);
  // Likewise: which blocks of the data object hold data there. The disk may share less.
  void ask_blocks(Question question, Vid source, std::uint32_t index);
  void ask_layer(Vid snapshot, std::uint32_t index);
  // Whether one of them has carried this write out.
  void recall(std::uint64_t id, const replication::Op& op, std::uint64_t first_index);
  // False if the write's gateway may have been removed since the recall began. No horizon waits for a removed gateway,
  // so the record of the write may be gone (docs/design/retries.md).
  bool has_kept_record(const Question& recall, NodeId gateway) const;
  // Whose the objects of this page are. False: none is shared.
  bool ask_owners(std::uint32_t page);
  // Notes which ancestors the reply names. False if one of them was released: the reply is outdated.
  bool accept_owners(std::uint32_t page, std::vector<ObjectMap::Object>& objects);
  // True once if the page may name a released ancestor, whose number a new entry can get.
  bool is_outdated(std::uint32_t page);
  // The question is answered; nothing if it is not of interest any more.
  std::optional<Question> take(std::uint64_t id) { return questions_.take(id); }
  bool waits() const { return questions_.size() > 0; }
  void clear() { questions_ = {}; }

 private:
  struct Named {
    std::vector<Vid> ancestors;
    std::uint64_t checked = 0;  // log index at which all of them existed
  };

  const cluster::Vdi* find(Vid ancestor) const;  // null: it was released
  bool all_exist(const std::vector<Vid>& ancestors) const;
  void ask(Question question, const cluster::Vdi& whom, IoRequest&& request);

  const replication::Context& context_;
  Vid parent_ = 0;
  std::uint64_t inherited_ = 0;
  std::uint64_t least_inherited_ = 0;     // of the disk and all its ancestors: bytes that surely are not cut off
  std::uint64_t created_index_ = 0;       // of the VDI's entry; 0 if it never had ancestors
  std::map<std::uint32_t, Named> named_;  // by page
  std::uint64_t revision_ = 0;            // the latest Vdi::revised_at of them
  std::uint64_t revisions_seen_ = 0;      // State::revised_at when that was found
  mutable std::map<Vid, Vid> targets_;    // by deleted source, as of log index targets_at_
  mutable std::uint64_t targets_at_ = 0;
  SlotTable<Question> questions_;
  std::vector<AncestorRequest>* out_ = nullptr;
};

}  // namespace volume_detail
}  // namespace sd
