#include "core/raft/refusal.hpp"

#include <algorithm>

#include "core/raft/raft.hpp"

namespace sd::raft {
namespace {

std::string_view why_impossible(const Entry& e, Term before, const Message& m, const Options& options) {
  if (e.term < std::max<Term>(before, 1) || e.term > m.term) return "an entry has an invalid term";
  switch (e.kind) {
    case Entry::Kind::noop: return e.data.empty() ? "" : "an entry without a command has data";
    case Entry::Kind::config: return config_from(e.data) ? "" : "an entry has an unreadable configuration";
    case Entry::Kind::command: break;
  }
  if (options.readable_command && !options.readable_command(e.data)) return "an entry has an unknown command";
  return {};
}

// What the message says by itself.
std::string_view why_impossible(const Message& m, const Options& options) {
  if (m.log_term > m.term) return "its log has a later term than its sender";
  // It goes on from there, or from further on.
  if (m.acknowledged > m.index) return "its acknowledged index is beyond its previous index";
  if (m.type == Message::Type::append) {
    if ((m.index == 0) != (m.log_term == 0)) return "its previous index and term are inconsistent";
    Term term = m.log_term;
    Index index = m.index;
    for (const Entry& e : m.entries) {
      if (e.index != ++index) return "its entries are not consecutive";
      if (const auto why = why_impossible(e, term, m, options); !why.empty()) return why;
      term = e.term;
    }
  } else if (m.type == Message::Type::snapshot) {
    if (m.index == 0 || m.log_term == 0 || m.config.empty()) return "its snapshot covers no entries";
    if (m.snapshot_size > max_snapshot || m.snapshot_offset > m.snapshot_size ||
        m.snapshot.size() > m.snapshot_size - m.snapshot_offset)
      return "a snapshot chunk is out of range";
  }
  return {};
}

// Whether a leader's log can have an entry of this term at this index, by what this node knows to be committed.
bool agrees(const Raft& node, Index index, Term term) {
  if (index < node.snapshot_index()) return term <= node.term_at(node.snapshot_index());
  if (index <= node.commit_index()) return term == node.term_at(index);
  return term >= node.term_at(node.commit_index());
}

bool agrees_with_what_is_committed(const Message& m, const Raft& node) {
  return agrees(node, m.index, m.log_term) &&
         std::ranges::all_of(m.entries, [&](const Entry& e) { return agrees(node, e.index, e.term); });
}

}  // namespace

std::string_view why_refused(const Message& m, const Raft& node) {
  if (node.term() > 0 && m.term > node.term() && m.term - node.term() > max_term_jump)
    return "its term is far ahead of this group's";
  if (const auto why = why_impossible(m, node.options()); !why.empty()) return why;
  if ((m.type != Message::Type::append && m.type != Message::Type::snapshot) || m.term < node.term()) return {};
  if (m.term == node.term() && node.leader() != 0 && node.leader() != m.from)
    return "another node is the leader of its term";
  if (!agrees_with_what_is_committed(m, node)) return "it conflicts with committed entries";
  return {};
}

}  // namespace sd::raft
