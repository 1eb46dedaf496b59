// ecstrip: shows, makes and decodes the strip files of erasure-coded objects, `{oid:016x}_{index:02x}`, index from 1.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "apps/ecstrip/bench.hpp"
#include "apps/ecstrip/drive_strips.hpp"
#include "apps/options/command_line.hpp"
#include "core/base/ids.hpp"
#include "core/base/program_version.hpp"
#include "core/ec/codec.hpp"
#include "core/ec/layout.hpp"

namespace {

using namespace sd;
namespace fs = std::filesystem;
using Bytes = std::vector<std::byte>;

constexpr std::size_t max_files = 1u << 20;

[[noreturn]] void die(const std::string& why) {
  fmt::print(stderr, "ecstrip: {}\n", why);
  std::exit(1);
}

// At most one object's bytes.
Bytes read_file(const fs::path& path) {
  std::ifstream in(path, std::ios::binary);
  Bytes bytes(limits::object_size + 1);
  in.read(reinterpret_cast<char*>(bytes.data()), static_cast<std::streamsize>(bytes.size()));
  if (in.bad() || !in.is_open()) die("cannot read " + path.string());
  bytes.resize(static_cast<std::size_t>(in.gcount()));
  if (bytes.size() > limits::object_size) die(path.string() + " is larger than an object (4 MiB)");
  return bytes;
}

void write_file(const fs::path& path, const Bytes& bytes) {
  std::ofstream out(path, std::ios::binary | std::ios::trunc);
  out.write(reinterpret_cast<const char*>(bytes.data()), static_cast<std::streamsize>(bytes.size()));
  if (!out.flush()) die("cannot write " + path.string());
}

std::optional<std::uint64_t> hex_number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return value;
}

std::string describe(Oid oid) {
  std::string_view type = "data";
  if (oid.value & Oid::inode_bit) type = "inode";
  if (oid.value & Oid::vmstate_bit) type = "vmstate";
  if (oid.value & Oid::attribute_bit) type = "attribute";
  if (oid.value & Oid::index_bit) type = "index";
  if (oid.value & Oid::ledger_bit) type = "ledger";
  return fmt::format("type={} vid=0x{:06x} ({}) index={}", type, oid.vid(), oid.vid(), oid.index());
}

void hex_dump(const Bytes& bytes, std::size_t count) {
  count = std::min(count, bytes.size());
  for (std::size_t row = 0; row < count; row += 16) {
    std::string hex, text;
    for (std::size_t x = row; x < std::min(row + 16, count); ++x) {
      const auto byte = std::to_integer<unsigned>(bytes[x]);
      hex += fmt::format("{:02x} ", byte);
      text += byte >= ' ' && byte <= '~' ? static_cast<char>(byte) : '.';
    }
    fmt::print("    {:08x}  {:<48} {}\n", row, hex, text);
  }
}

void analyse_pattern(const Bytes& bytes) {
  const std::size_t count = std::min<std::size_t>(bytes.size(), 4096);
  const auto same = std::count(bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(count), bytes[0]);
  fmt::print("  first byte 0x{:02x}, {} times in the first {}: {}\n", std::to_integer<unsigned>(bytes[0]), same, count,
             static_cast<std::size_t>(same) == count ? "one fill pattern"
             : same > 3000                           ? "mostly one pattern"
                                                     : "no fill pattern");
}

struct Strip {
  fs::path path;  // in an extent store, only for display
  std::shared_ptr<runtime::StoreReader> store = nullptr;
  ObjectKey key = {};

  // Nothing if it is damaged. A store makes no file for a strip that has only a version.
  std::optional<Bytes> read() const {
    if (store) return ecstrip::read_strip(*store, key);
    return fs::exists(path) ? read_file(path) : Bytes{};
  }
};

// Objects by number, their strip files by index. Names that are none are left out. A strip that is named in the `meta`
// beside a folder counts as one of that folder.
using Found = std::map<Oid, std::map<unsigned, Strip>>;
Found find_strips(const std::vector<std::string>& folders, const std::string& pattern, const std::string& disk_key) {
  Found found;
  std::size_t files = 0;
  for (const std::string& folder : folders) {
    std::error_code error, no_meta;
    std::set<std::string> names;
    std::shared_ptr<runtime::StoreReader> store;
    if (runtime::is_extent_drive(folder)) {
      auto opened = runtime::StoreReader::open(folder, "", disk_key);
      if (!opened) die(opened.error());
      store = std::move(*opened);
      for (const ObjectKey key : store->objects())
        if (to_string(key).contains(pattern)) names.insert(to_string(key));
    } else {
      for (const auto& [place, failure] :
           {std::pair(fs::path(folder), &error), {fs::path(folder) / "../meta", &no_meta}})
        for (fs::directory_iterator at(place, *failure), end; !*failure && at != end; at.increment(*failure))
          if (names.size() <= max_files && at->path().filename().string().contains(pattern))
            names.insert(at->path().filename());
    }
    for (const std::string& name : names) {
      const fs::path path = fs::path(folder) / name;
      if (name.size() != 19 || name[16] != '_') continue;
      const auto oid = hex_number(std::string_view(name).substr(0, 16));
      const auto index = hex_number(std::string_view(name).substr(17));
      if (!oid || !index || *index < 1 || *index > ec::max_strips) continue;
      if (++files > max_files) die("too many strip files; name an object with --oid");
      if (!found[{*oid}].emplace(*index, Strip{path, store, {{*oid}, static_cast<std::uint8_t>(*index)}}).second)
        fmt::print(stderr, "ecstrip: ignoring {}, a duplicate of a strip\n", path.string());
    }
    if (error) die("cannot list " + folder + ": " + error.message());
  }
  return found;
}

// D is the one with strips of this size. P is at least what the highest index shows; more would change nothing, since
// the factors of a parity strip depend only on D and its own number.
std::optional<ec::EcPolicy> infer(const std::map<unsigned, Strip>& files) {
  std::size_t largest = 0;
  for (const auto& [index, strip] : files) largest = std::max(largest, strip.read().value_or(Bytes{}).size());
  for (std::uint8_t data = 1; data <= ec::max_data; ++data) {
    if (ec::Layout({data, 1}).strip_size() != largest) continue;
    const unsigned highest = files.rbegin()->first;
    const unsigned parity = highest > data ? highest - data : 1;
    if (parity <= ec::max_parity) return ec::EcPolicy{data, static_cast<std::uint8_t>(parity)};
  }
  return std::nullopt;
}

// Restores all strips that are not in `strips` from the first D that are.
bool restore(const ec::Codec& codec, std::map<unsigned, Bytes>& strips, std::size_t size) {
  const unsigned data = codec.policy().data;
  if (strips.size() < data) return false;
  std::vector<std::uint8_t> sources, wanted;
  std::vector<const std::byte*> in;
  for (const auto& [index, bytes] : strips)
    if (sources.size() < data) {
      sources.push_back(static_cast<std::uint8_t>(index - 1));
      in.push_back(bytes.data());
    }
  std::vector<Bytes> restored;
  for (unsigned s = 0; s < codec.policy().strips(); ++s)
    if (!strips.contains(s + 1)) {
      wanted.push_back(static_cast<std::uint8_t>(s));
      restored.emplace_back(size);
    }
  if (wanted.empty()) return true;
  std::vector<std::byte*> out;
  for (Bytes& strip : restored) out.push_back(strip.data());
  const auto decoder = ec::Decoder::make(codec, sources, wanted);
  if (!decoder) return false;
  decoder->decode(in, out, size);
  for (std::size_t i = 0; i < wanted.size(); ++i) strips[wanted[i] + 1u] = std::move(restored[i]);
  return true;
}

struct Options {
  std::string layout, oid, encode, decode, disk_key, out = ".";
  std::vector<unsigned> lost;
  std::vector<std::string> folders;
  std::size_t hex_bytes = 64;
  bool bench = false;
};

std::optional<ec::EcPolicy> policy_of(const Options& options) {
  if (options.layout.empty()) return std::nullopt;
  const auto policy = ec::parse_policy(options.layout);
  if (!policy) die("--layout " + policy.error());
  return *policy;
}

void encode(const Options& options) {
  const auto policy = policy_of(options);
  const auto oid = hex_number(options.oid);
  if (!policy || !oid) die("--encode needs --layout D:P and --oid with the object's number in hexadecimal");
  Bytes object = read_file(options.encode);
  object.resize(limits::object_size);
  const ec::Layout layout(*policy);
  std::vector<Bytes> strips(policy->strips(), Bytes(layout.strip_size()));
  layout.for_each_piece(0, layout.object_size(), [&](ec::StripPiece piece) {
    std::copy_n(&object[piece.range_offset], piece.length, &strips[piece.strip][piece.strip_offset]);
  });
  std::vector<std::byte*> at;
  for (Bytes& strip : strips) at.push_back(strip.data());
  const std::vector<const std::byte*> data(at.begin(), at.begin() + policy->data);
  ec::Codec(*policy).encode(data, std::span(at).subspan(policy->data), layout.strip_size());
  for (unsigned s = 0; s < policy->strips(); ++s)
    write_file(fs::path(options.out) / to_string(ObjectKey({*oid}, static_cast<std::uint8_t>(s + 1))), strips[s]);
  fmt::print("wrote {} strips of {} bytes\n", strips.size(), layout.strip_size());
}

// Returns false if the object cannot be restored, or not as its strips say.
bool show(const Options& options, Oid oid, const std::map<unsigned, Strip>& files) {
  fmt::print("object {}  {}\n", to_string(oid), describe(oid));
  auto policy = policy_of(options);
  if (!policy) {
    policy = infer(files);
    if (!policy) {
      fmt::print("  the strip size matches no policy; pass --layout D:P\n");
      return false;
    }
    fmt::print("  policy {} (inferred), byte 0x{:02x}\n", ec::to_string(*policy), policy->byte());
  }
  const ec::Layout layout(*policy);
  for (const unsigned index : options.lost)
    if (index > policy->strips()) die(fmt::format("{} has no strip {}", ec::to_string(*policy), index));
  // A file ends with the last block that was written. One that was cut off looks the same, so those count last.
  std::map<unsigned, Bytes> strips, short_ones, lost;
  for (unsigned index = 1; index <= policy->strips(); ++index) {
    const bool drop = std::ranges::find(options.lost, index) != options.lost.end();
    const auto file = files.find(index);
    const std::string_view role = index <= policy->data ? "data" : "parity";
    auto read = file == files.end() ? std::nullopt : file->second.read();
    if (!read) {
      fmt::print("  strip {:>2} {:<6} {}\n", index, role, file == files.end() ? "missing" : "damaged or incomplete");
      continue;
    }
    Bytes bytes = std::move(*read);
    const bool too_long = bytes.size() > layout.strip_size(), is_short = bytes.size() < layout.strip_size();
    fmt::print("  strip {:>2} {:<6} {:>8} bytes  {}{}\n", index, role, bytes.size(), file->second.path.string(),
               too_long   ? "  WRONG SIZE: not used"
               : drop     ? "  lost (simulated)"
               : is_short ? "  short: zeros follow"
                          : "");
    hex_dump(bytes, options.hex_bytes);
    bytes.resize(layout.strip_size());
    if (!too_long) (drop ? lost : is_short ? short_ones : strips)[index] = std::move(bytes);
  }
  while (strips.size() < policy->data && !short_ones.empty()) strips.insert(short_ones.extract(short_ones.begin()));
  if (options.decode.empty() && options.lost.empty()) return true;

  const std::size_t had = strips.size();
  if (!restore(ec::Codec(*policy), strips, layout.strip_size())) {
    fmt::print("  cannot be restored: {} strips are left, {} are needed\n", had, policy->data);
    return false;
  }
  bool same = true;
  for (const auto& [index, bytes] : lost) {
    const bool equal = strips[index] == bytes;
    fmt::print("  strip {:>2} restored from {} others: {}\n", index, policy->data,
               equal ? "equal to what was dropped" : "DIFFERS from what was dropped");
    same = same && equal;
  }
  Bytes object(layout.object_size());
  layout.for_each_piece(0, layout.object_size(), [&](ec::StripPiece piece) {
    std::copy_n(&strips[piece.strip + 1][piece.strip_offset], piece.length, &object[piece.range_offset]);
  });
  if (!options.decode.empty()) {
    const fs::path path = fs::path(options.decode) / (to_string(oid) + ".bin");
    write_file(path, object);
    fmt::print("  decoded into {}\n", path.string());
  }
  hex_dump(object, options.hex_bytes);
  analyse_pattern(object);
  return same;
}

}  // namespace

int main(int argc, char** argv) {
  Options options;
  sd::options::CommandLine app("ecstrip: inspects, encodes and decodes the strip files of erasure-coded objects");
  app.version(sd::version_line("ecstrip"));
  app.option("folders", options.folders, "Directories with strip files, or extent drives of stopped nodes");
  app.option("--disk-key", options.disk_key, "Drive key file, if the extent drives are encrypted");
  app.option("--layout", options.layout, "Erasure code D:P; default: inferred from the strips");
  app.option("--oid", options.oid, "Only objects whose hexadecimal ID contains this text");
  app.option("--encode", options.encode, "Encode this file, of at most 4 MiB, into strips");
  app.option("--out", options.out, "Output directory for --encode").show_default();
  app.option("--decode", options.decode, "Decode the objects into this directory, as OID.bin");
  app.option("--simulate-loss", options.lost, "Drop these strips, rebuild them and compare, such as 1,4")
      .split_at(',')
      .range(1, int{ec::max_strips});
  app.option("--hex-bytes", options.hex_bytes, "Number of bytes to show from each strip").show_default();
  app.flag("--bench", options.bench, "Benchmark the codec against plain ISA-L");
  if (const auto code = app.parse(argc, argv)) return *code;

  if (options.bench) return ecstrip::bench(), 0;
  if (!options.encode.empty()) return encode(options), 0;
  if (options.folders.empty()) die("give a directory with strip files, or see --help");
  const Found found = find_strips(options.folders, options.oid, options.disk_key);
  if (found.empty()) die("no strip files found");
  bool good = true;
  for (const auto& [oid, files] : found) good = show(options, oid, files) && good;
  return good ? 0 : 1;
}
