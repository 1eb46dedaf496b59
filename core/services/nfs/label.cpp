#include "core/services/nfs/label.hpp"

#include <algorithm>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"

namespace sd::nfs {

namespace {

constexpr std::uint64_t label_magic = 0x31306c6162656c66, used_magic = 0x3130646573756c66;
constexpr std::uint64_t request_magic = 0x3130736b73616c66, answer_magic = 0x3130737961736c66;
constexpr std::string_view snapshot_prefix = ".fs..snapshot.";
constexpr std::size_t max_problems = 12, max_problem = 320;
static_assert(24 + max_problems * (8 + max_problem) <= label_size);

// The catalog is stored in the id, because `dog fs set` of earlier releases rewrites a label without any new field:
// a marker of 36 bits, the catalog in 4 bits, and 24 random bits. Ids of the first catalog are wholly random.
constexpr std::uint64_t placed_marker = 0x9'c47a'106e, placed_ids = 1u << 24;
static_assert(services::max_catalogs == 16);

std::string finished(std::string block) {
  Writer(block).u32(crc32c(block.data(), block.size()));
  block.resize(label_size);
  return block;
}

bool is_whole(std::span<const std::byte> block, Reader& in) {
  const std::size_t end = in.position();
  return in.u32() == crc32c(block.data(), end) && !in.failed();
}

std::pair<Used, Anchor> decode_used(std::span<const std::byte> block) {
  Reader in(block);
  if (in.u64() != used_magic) return {};
  const Used used{in.u64(), in.u64()};
  if (!is_whole(block, in)) return {};
  const std::uint64_t pending = in.u64();
  const Anchor anchor{in.u32(), in.u64(), in.u64()};
  if (!is_whole(block, in)) return {used, {}};
  return {{used.bytes, used.files, pending}, anchor};
}

std::uint64_t decode_request(std::span<const std::byte> block) {
  Reader in(block);
  if (in.u64() != request_magic) return 0;
  const std::uint64_t number = in.u64();
  return is_whole(block, in) ? number : 0;
}

Answer decode_answer(std::span<const std::byte> block) {
  Reader in(block);
  if (in.u64() != answer_magic) return {};
  Answer answer{in.u64(), {}};
  for (std::uint32_t n = in.count(max_problems); n > 0 && !in.failed(); --n)
    answer.problems.push_back(in.string(max_problem));
  return is_whole(block, in) ? answer : Answer{};
}

}  // namespace

std::string encode(const Label& label) {
  std::string block;
  Writer out(block);
  out.u64(label_magic);
  out.u64(label.catalog == services::first_catalog
              ? label.id
              : placed_marker << 28 | label.catalog * placed_ids | label.id % placed_ids);
  out.u64(label.quota);
  out.boolean(label.read_only);
  out.boolean(label.squash_root);
  out.u32(static_cast<std::uint32_t>(label.clients.size()));
  for (const Network& network : label.clients) {
    out.bytes(std::as_bytes(std::span(network.address)));
    out.u32(network.bits);
  }
  return finished(std::move(block));
}

std::optional<Label> decode_label(std::span<const std::byte> block) {
  Reader in(block);
  if (in.u64() != label_magic) return std::nullopt;
  Label label;
  label.id = in.u64();
  if (label.id >> 28 == placed_marker) {
    label.catalog = label.id / placed_ids % services::max_catalogs;
    label.id %= placed_ids;
  }
  label.quota = in.u64();
  label.read_only = in.boolean();
  label.squash_root = in.boolean();
  for (std::uint32_t n = in.count(max_networks); n > 0 && !in.failed(); --n) {
    Network network;
    const auto address = in.bytes(network.address.size());
    std::ranges::copy(address, std::as_writable_bytes(std::span(network.address)).begin());
    network.bits = in.count(128);
    label.clients.push_back(network);
  }
  return is_whole(block, in) ? std::optional(std::move(label)) : std::nullopt;
}

std::string encode(const Used& used, const Anchor& anchor) {
  std::string block;
  Writer out(block);
  out.u64(used_magic);
  out.u64(used.bytes);
  out.u64(used.files);
  out.u32(crc32c(block.data(), block.size()));  // earlier releases read up to here
  out.u64(used.pending);
  out.u32(anchor.number);
  out.u64(anchor.root);
  out.u64(anchor.mark);
  return finished(std::move(block));
}

std::string encode_request(std::uint64_t number) {
  std::string block;
  Writer out(block);
  out.u64(request_magic);
  out.u64(number);
  return finished(std::move(block));
}

std::string encode(const Answer& answer) {
  std::string block;
  Writer out(block);
  out.u64(answer_magic);
  out.u64(answer.request);
  const auto kept = std::span(answer.problems).first(std::min(answer.problems.size(), max_problems));
  out.u32(static_cast<std::uint32_t>(kept.size()));
  for (const std::string& problem : kept) out.string(std::string_view(problem).substr(0, max_problem));
  return finished(std::move(block));
}

std::optional<Blocks> decode_blocks(std::span<const std::byte> bytes) {
  if (bytes.size() != blocks_size) return std::nullopt;
  const auto block = [&](std::size_t offset) { return bytes.subspan(offset, label_size); };
  const auto label = decode_label(block(0));
  if (!label) return std::nullopt;
  const auto [used, anchor] = decode_used(block(used_offset));
  return Blocks{*label, used, decode_request(block(request_offset)), decode_answer(block(answer_offset)), anchor};
}

Label snapshot_label(Label origin, std::uint64_t id) {
  origin.id = origin.catalog == services::first_catalog ? id : id % placed_ids;
  origin.quota = 0;
  origin.read_only = true;
  return origin;
}

std::string disk_of(std::string_view name) {
  std::string disk = std::string(is_snapshot(name) ? snapshot_prefix : disk_prefix) + std::string(name);
  std::ranges::replace(disk, '@', '+');
  return disk;
}

std::optional<std::string> filesystem_on(std::string_view disk) {
  if (!disk.starts_with(disk_prefix)) return std::nullopt;
  std::string name(disk.substr(disk.starts_with(snapshot_prefix) ? snapshot_prefix.size() : disk_prefix.size()));
  std::ranges::replace(name, '+', '@');
  if (!filesystem_name_problem(origin_of(name)).empty() || disk_of(name) != disk) return std::nullopt;
  return name;
}

std::string filesystem_name_problem(std::string_view name) {
  if (name.empty() || name.size() > max_filesystem_name)
    return "the name must have 1 to " + std::to_string(max_filesystem_name) + " characters";
  const bool good = std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
           c == '.';
  });
  if (!good || name.front() == '.')
    return "the name may contain only letters, digits, '-', '_' and '.', and must not start with '.'";
  return {};
}

}  // namespace sd::nfs
