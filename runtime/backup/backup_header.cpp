#include "runtime/backup/backup_header.hpp"

#include <nlohmann/json.hpp>

#include "core/base/limits.hpp"
#include "core/services/http/json.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

BackupHeader parse_backup_header(std::string_view line) {
  const auto invalid = [] {
    return CommandError(exit_code::failed, "the backup cannot be used: its header is invalid");
  };
  const auto parsed = http::parse_json(line, {.bytes = max_backup_header_bytes, .depth = 8, .values = 256});
  if (!parsed) throw invalid();
  const nlohmann::json& header = *parsed;
  const auto number = [&](const char* key, std::uint64_t most) {
    if (!header.contains(key) || !header[key].is_number_unsigned() || header[key].get<std::uint64_t>() > most)
      throw invalid();
    return header[key].get<std::uint64_t>();
  };
  const auto text = [&](const nlohmann::json& in, const char* key) {
    if (!in.contains(key) || !in[key].is_string()) throw invalid();
    return in[key].get<std::string>();
  };
  const auto mark = [&](const char* key) -> std::optional<SnapshotMark> {
    if (!header.contains(key)) return std::nullopt;
    return SnapshotMark{text(header[key], "tag"), text(header[key], "id")};
  };
  BackupHeader result;
  result.size = number("size", limits::max_vdi_size);
  result.copies = static_cast<std::uint8_t>(number("copies", limits::max_copies));
  result.policy = static_cast<std::uint8_t>(number("policy", UINT8_MAX));
  result.name = text(header, "name");
  result.snapshot = mark("snapshot");
  result.since = mark("since");
  const auto settings = parse_settings(header);
  if (!settings || (result.since && !result.snapshot)) throw invalid();
  result.settings = *settings;
  result.had_access_list = header.contains("access_list");
  return result;
}

}  // namespace sd::backup
