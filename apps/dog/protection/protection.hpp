// The commands of docs/protection.md, and what they share.
#pragma once
#include <optional>

#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_delete_commands(CLI::App& vdi, const Options& options, Client& client);
void add_trash_commands(CLI::App& app, const Options& options, Client& client);
void add_group_commands(CLI::App& app, const Options& options, Client& client);
void add_schedule_commands(CLI::App& app, const Options& options, Client& client);

// Takes one cut, waits until it is durable, and prints the result.
void snapshot_together(const Options& options, Client& client, const std::vector<std::string>& vdis,
                       const std::string& tag);
void expect_tag(const std::string& tag);

json time_json(std::uint64_t wall_s);  // RFC 3339; null for 0
// `result` with --json, and otherwise the line.
void print_result(const Options& options, const json& result, const std::string& line);

// Of all pages of a list in protection_protocol.hpp.
template <typename Page>
auto all_entries(Client& client, auto request) {
  decltype(Page::entries) entries;
  while (true) {
    const auto page = client.report<Page>(request);
    entries.insert(entries.end(), page.entries.begin(), page.entries.end());
    if (page.next <= request.first) return entries;
    request.first = page.next;
  }
}

// The options --trash, --keep and --permanent.
class TrashChoice {
 public:
  void add_options(CLI::App& command);
  bool is_explicit() const { return trash_ || permanent_ || !keep_.empty(); }
  // How long the trash will keep this VDI; 0: not at all.
  std::uint32_t keep_s(Client& client, const std::string& name) const;
  // What a request carries. Without an option the node decides, because the retention may have changed.
  std::uint32_t to_send(std::uint32_t expected_s) const { return is_explicit() ? expected_s : client::usual_keep_s; }

 private:
  bool trash_ = false, permanent_ = false;
  std::string keep_;
};
// Sets `request.keep_s`, checks that the VDIs are unused, and prints the result.
void roll_back_together(const Options& options, Client& client, client::GroupRollback request, const TrashChoice& trash,
                        bool dry_run);
std::uint32_t trash_retention_s(Client& client);
// A sentence to append to a message; empty for 0.
std::string trash_note(const char* what, std::uint32_t keep_s);

// After a clone or rollback: prints a note for each VDI that now reads data from another pool.
void note_shared_pools(const Options& options, Client& client, const std::vector<std::string>& vdis);

}  // namespace sd::dog
