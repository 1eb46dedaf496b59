#include "core/services/nfs/root.hpp"

#include <algorithm>
#include <map>

namespace sd::nfs {

namespace {

constexpr std::string_view root_mark = "root";
constexpr std::size_t fattr_size = 84;
// File systems are listed after the entries of the backing directory, whose cookies are counted from 1.
constexpr std::uint64_t filesystem_cookies = 1ull << 62;

std::uint64_t name_hash(std::string_view name) { return sip_hash({}, std::as_bytes(std::span(name))); }

std::string_view unmarked(std::string_view handle) {
  return handle.substr(is_root_handle(handle) ? root_mark.size() : 0);
}

// Inode 1 of file system 0, a number that no other has. It is exported read-only, so nothing changes it.
struct EmptyDirectory final : Store {
  static std::string handle() { return encode_handle({0, 1}, {}); }
  static std::string answer(const Message& message) {
    EmptyDirectory store;
    Exports exports;
    exports.all.push_back({.root = 1, .read_only = true});
    return Procedures(store, exports, {}, {}).answer(message.call, message.record.bytes());
  }

  std::optional<Inode> load(std::uint64_t) override {
    Inode directory;
    directory.id = directory.parent = 1;
    directory.type = Type::directory;
    directory.mode = 0555;
    return directory;
  }
  std::uint64_t add(const Inode&) override { return 0; }
  void save(const Inode&) override {}
  void resize(const Inode&, std::uint64_t) override {}
  void erase(const Inode&) override {}
  std::optional<std::uint64_t> find(std::uint64_t, std::string_view) override { return std::nullopt; }
  void enter(std::uint64_t, std::string_view, std::uint64_t) override {}
  void leave(std::uint64_t, std::string_view) override {}
  std::vector<Entry> list(std::uint64_t, std::uint64_t, std::size_t) override { return {}; }
  Usage usage(std::uint32_t) override { return {}; }
  std::optional<std::string> reply_to(std::uint64_t, std::uint32_t) override { return std::nullopt; }
  void keep_reply(std::uint64_t, std::uint32_t, std::string_view) override {}
};

void skip_attributes(XdrReader& in) {
  if (in.boolean()) in.fixed(fattr_size);
}

// It has no attributes and no handle, so a listing waits for no other catalog.
std::string bare_entry(std::string_view name, std::uint64_t cookie, bool plus) {
  std::string entry;
  XdrWriter out(entry);
  out.boolean(true);
  out.u64(cookie);  // as the file number
  out.opaque(name);
  out.u64(cookie);
  if (plus) out.u64(0);
  return entry;
}

}  // namespace

std::optional<Label> default_label(const Endpoint& client, bool has_filesystems) {
  Label label;
  for (const std::string_view loopback : {"127.0.0.0/8", "::1"})
    if (const auto network = parse_network(loopback); network && has_filesystems) label.clients.push_back(*network);
  return Export{.clients = label.clients}.open_to(client) ? std::optional(label) : std::nullopt;
}

std::string root_handle(std::string_view backing) {
  return std::string(root_mark) + (backing.empty() ? EmptyDirectory::handle() : std::string(backing));
}

bool is_root_handle(std::string_view handle) { return handle.starts_with(root_mark); }

services::CatalogId catalog_behind(std::string_view handle) {
  const std::string_view backing = unmarked(handle);
  return catalog_of_handle(std::as_bytes(std::span(backing)));
}

RootCall::RootCall(const Message& message, Names names)
    : message_(message), operands_(operands_of(message).value_or(Operands())), names_(std::move(names)) {
  if (operands_.first.handle != root_handle({})) names_.erase(std::string(default_filesystem));
}

bool RootCall::names_filesystem(const Operands::One& operand) const {
  return is_root_handle(operand.handle) && operand.name && names_.contains(*operand.name);
}

bool RootCall::looks_up_itself() const {
  return message_.is(Procedure::lookup) && (operands_.first.name == "." || operands_.first.name == "..");
}

RootCall::Step RootCall::begin(BufferPool& pool) const {
  const auto procedure = static_cast<Procedure>(message_.call.procedure);
  const Operands::One first = operands_.first, second = operands_.second.value_or(first);
  if (procedure == Procedure::read || procedure == Procedure::write || procedure == Procedure::commit)
    return {refusal(message_.call, Error::isdir)};
  if (names_filesystem(first) || names_filesystem(second)) {
    if (procedure == Procedure::lookup) return {.filesystem = std::string(first.name.value_or(""))};
    const bool removes = procedure >= Procedure::remove && procedure <= Procedure::rename;
    return {refusal(message_.call, removes ? Error::acces : Error::exist)};
  }
  const std::string empty = root_handle({});
  if (first.handle != empty && second.handle != empty) return {.backing = without_marks(pool)};
  if (is_change(procedure)) return {refusal(message_.call, Error::rofs)};
  return {finish(EmptyDirectory::answer(without_marks(pool)))};
}

Message RootCall::without_marks(BufferPool& pool) const {
  std::string arguments;
  XdrWriter out(arguments);
  XdrReader in = message_.arguments();
  out.opaque(unmarked(in.text(max_handle)));
  if (looks_up_itself()) return message_.with(pool, Procedure::getattr, arguments);
  if (operands_.first.name) out.opaque(in.text(max_path));
  if (operands_.second) out.opaque(unmarked(in.text(max_handle)));
  arguments += message_.record.text().substr(message_.call.arguments_at + in.position());
  return message_.with(pool, static_cast<Procedure>(message_.call.procedure), arguments);
}

std::string RootCall::finish(std::string reply) const {
  if (!is_change(static_cast<Procedure>(message_.call.procedure))) stamp(reply);
  if (looks_up_itself()) return lookup_reply(operands_.first.handle, reply);
  const bool lists = message_.is(Procedure::readdir) || message_.is(Procedure::readdirplus);
  return lists && status_in(reply) == Error::ok ? with_filesystems(reply) : reply;
}

// Clients cache a directory until its times change, so their nanoseconds depend on the list of file systems.
void RootCall::stamp(std::string& reply) const {
  XdrReader in(reply);
  in.fixed(reply_head_size);
  if (in.u32() == 0 && message_.is(Procedure::lookup) && !looks_up_itself()) {
    in.opaque(max_handle);
    skip_attributes(in);
  }
  if (!message_.is(Procedure::getattr) && !looks_up_itself() && !in.boolean()) return;
  in.fixed(fattr_size);
  if (in.failed()) return;
  std::uint64_t sum = 0;
  for (const std::string& name : names_) sum += name_hash(name) >> 32;
  for (const std::size_t at : {in.position() - 12, in.position() - 4}) {  // mtime and ctime
    std::string word;
    const std::uint32_t stored = XdrReader(std::string_view(reply).substr(at)).u32();
    XdrWriter(word).u32(static_cast<std::uint32_t>((stored + sum) % 1'000'000'000));
    reply.replace(at, word.size(), word);
  }
}

std::string RootCall::with_filesystems(std::string_view reply) const {
  const bool plus = message_.is(Procedure::readdirplus);
  XdrReader arguments = message_.arguments();
  arguments.opaque(max_handle);
  const std::uint64_t after = arguments.u64();
  arguments.fixed(plus ? 12 : 8);  // the verifier, and a hint
  const std::size_t limit = reply_head_size + std::min(arguments.u32(), max_transfer);

  XdrReader in(reply);
  in.fixed(reply_head_size + 4);
  skip_attributes(in);
  in.u64();
  const std::size_t entries_at = in.position();
  std::string out(reply.substr(0, entries_at)), hidden;
  for (std::size_t at = entries_at; in.boolean() && !in.failed(); at = in.position()) {
    in.u64();
    const std::string_view name = in.text(max_name);
    const std::uint64_t cookie = in.u64();
    if (plus) skip_attributes(in);
    if (plus && in.boolean()) in.opaque(max_handle);
    if (names_.contains(name))
      hidden = bare_entry(name, cookie, plus);
    else
      out += reply.substr(at, in.position() - at);
  }
  bool end = in.boolean();
  if (!end && out.size() == entries_at) out += hidden;  // the client needs a cookie to go on from

  // A name keeps its place while others come and go. Snapshots are left out, or `find` would visit them all.
  std::map<std::uint64_t, std::string_view> by_cookie;
  for (const std::string& name : names_)
    if (!is_snapshot(name)) by_cookie.emplace(filesystem_cookies | name_hash(name) >> 3, name);
  for (auto next = by_cookie.upper_bound(after); end && next != by_cookie.end(); ++next) {
    const std::string entry = bare_entry(next->second, next->first, plus);
    end = out.size() + entry.size() + 8 <= limit;
    if (end) out += entry;
  }
  if (!end && out.size() == entries_at) return refusal(message_.call, Error::toosmall);
  XdrWriter(out).boolean(false);
  XdrWriter(out).boolean(end);
  return out;
}

std::string RootCall::lookup_reply(std::string_view handle, std::string_view attributes) const {
  if (const Error error = status_in(attributes); error != Error::ok) return refusal(message_.call, error);
  std::string reply = reply_head(message_.call);
  XdrWriter out(reply);
  out.u32(0);
  out.opaque(handle);
  out.boolean(true);
  out.raw(attributes.substr(reply_head_size + 4));
  out.boolean(false);
  return reply;
}

}  // namespace sd::nfs
