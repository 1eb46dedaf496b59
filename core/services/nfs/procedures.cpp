#include "core/services/nfs/procedures.hpp"

#include <algorithm>

#include "core/services/nfs/tree.hpp"

namespace sd::nfs {

namespace {

constexpr std::uint32_t reply_lifetime = 120;  // seconds; a client that repeats a call does so earlier
constexpr std::size_t listed_at_once = 256;
constexpr std::size_t entry_overhead = 24;  // of READDIR: a mark, a number, the length of a name, a cookie
constexpr std::size_t plus_overhead = 4 + 84 + 4 + 4 + 24;  // and of READDIRPLUS: attributes, a handle
constexpr std::size_t listing_overhead = 4 + 88 + 8 + 8;    // status, attributes, verifier, the end

std::uint64_t fingerprint(const SipKey& key, const Endpoint& client, const Call& call,
                          std::span<const std::byte> arguments) {
  std::string text;
  BigEndianWriter out(text);
  out.bytes(std::as_bytes(std::span(client.address)));
  out.u32(call.xid);
  out.u32(call.procedure);
  out.u64(sip_hash(key, arguments));
  return sip_hash(key, std::as_bytes(std::span(text)));
}

void put_error(XdrWriter& out, Error error) { out.u32(static_cast<std::uint32_t>(error)); }
Error error_of(const auto& expected) { return expected ? Error::ok : expected.error(); }

}  // namespace

bool is_change(Procedure procedure) {
  switch (procedure) {
    case Procedure::setattr:
    case Procedure::create:
    case Procedure::mkdir:
    case Procedure::symlink:
    case Procedure::mknod:
    case Procedure::remove:
    case Procedure::rmdir:
    case Procedure::rename:
    case Procedure::link: return true;
    default: return false;
  }
}

std::string refusal(const Call& call, Error error) {
  std::string reply;
  put_reply(reply, call.xid, Accepted::success);
  XdrWriter out(reply);
  put_error(out, error);
  const auto procedure = static_cast<Procedure>(call.procedure);
  if (call.program != nfs_program || procedure == Procedure::getattr) return reply;
  const bool has_wcc = is_change(procedure) || procedure == Procedure::write || procedure == Procedure::commit;
  if (!has_wcc || procedure == Procedure::link) put_optional(out, std::nullopt);
  if (procedure == Procedure::rename) put_changes(out, std::nullopt, std::nullopt);
  if (has_wcc) put_changes(out, std::nullopt, std::nullopt);
  return reply;
}

const Export* Exports::find(std::uint32_t filesystem) const {
  const auto at = std::ranges::find(all, filesystem, &Export::filesystem);
  return at == all.end() ? nullptr : &*at;
}
const Export* Exports::find(std::string_view name) const {
  const auto at = std::ranges::find(all, name, &Export::name);
  return at == all.end() ? nullptr : &*at;
}

std::uint32_t granted(const Inode& inode, const Caller& caller, bool read_only, std::uint32_t wanted) {
  constexpr std::uint32_t read = 1, look_up = 2, modify = 4, extend = 8, remove = 16, execute = 32;
  const bool directory = inode.type == Type::directory;
  std::uint32_t bits = 0;
  if (allowed(inode, caller, may_read)) bits |= read;
  if (allowed(inode, caller, may_execute)) bits |= directory ? look_up : execute;
  if (!read_only && allowed(inode, caller, may_write)) bits |= modify | extend | (directory ? remove : 0);
  return bits & wanted;
}

std::string Procedures::answer(const Call& call, std::span<const std::byte> record) {
  const auto arguments = record.subspan(call.arguments_at);
  const auto procedure = static_cast<Procedure>(call.procedure);
  const std::uint64_t print = is_change(procedure) ? fingerprint(exports_.key, client_, call, arguments) : 0;
  if (is_change(procedure)) {
    const std::uint32_t since = now_.seconds - std::min(now_.seconds, reply_lifetime);
    if (auto reply = store_.reply_to(print, since)) return std::move(*reply);
  }
  std::string out;
  put_reply(out, call.xid, Accepted::success);
  XdrReader in(arguments);
  if (!perform(call, in, out)) {
    out.clear();
    put_reply(out, call.xid, in.failed() ? Accepted::garbage : Accepted::no_procedure);
  } else if (is_change(procedure)) {
    store_.keep_reply(print, now_.seconds, out);
  }
  return out;
}

// False: the arguments are garbage, or there is no such procedure; then nothing was done.
bool Procedures::perform(const Call& call, XdrReader& in, std::string& reply) {
  XdrWriter out(reply);
  switch (static_cast<Procedure>(call.procedure)) {
    case Procedure::null: break;
    case Procedure::getattr: getattr(call, in, out); break;
    case Procedure::setattr: setattr(call, in, out); break;
    case Procedure::lookup: lookup(call, in, out); break;
    case Procedure::access: access(call, in, out); break;
    case Procedure::readlink: readlink(call, in, out); break;
    case Procedure::create: create(call, in, out); break;
    case Procedure::mkdir:
    case Procedure::symlink:
    case Procedure::mknod: make_other(call, in, out); break;
    case Procedure::remove:
    case Procedure::rmdir: remove(call, in, out); break;
    case Procedure::rename: rename(call, in, out); break;
    case Procedure::link: link(call, in, out); break;
    case Procedure::readdir:
    case Procedure::readdirplus: readdir(call, in, reply); break;
    case Procedure::fsstat: fsstat(call, in, out); break;
    case Procedure::fsinfo: fsinfo(call, in, out); break;
    case Procedure::pathconf: pathconf(call, in, out); break;
    default: return false;
  }
  return !in.failed();
}

std::expected<Target, Error> Procedures::target(std::span<const std::byte> bytes, const Call& call, bool changes) {
  const auto handle = decode_handle(bytes, exports_.key);
  if (!handle) return std::unexpected(exports_.error_of_invalid(bytes));
  Target target;
  target.exported = exports_.find(handle->filesystem);
  if (!target.exported) return std::unexpected(Error::stale);
  if (!target.exported->open_to(client_)) return std::unexpected(Error::acces);
  auto inode = store_.load(handle->inode);
  if (!inode || inode->filesystem != handle->filesystem) return std::unexpected(Error::stale);
  if (changes && target.exported->read_only) return std::unexpected(Error::rofs);
  target.inode = std::move(*inode);
  target.caller = target.exported->squashed(call.caller);
  return target;
}

void Procedures::note(const std::vector<Inode>& changed) {
  for (const Inode& inode : changed) {
    std::erase_if(changed_, [&](const Inode& other) { return other.id == inode.id; });
    changed_.push_back(inode);
  }
}

std::optional<Inode> Procedures::now_is(const std::expected<Target, Error>& target) const {
  if (!target) return std::nullopt;
  const auto at = std::ranges::find(changed_, target->inode.id, &Inode::id);
  return at == changed_.end() ? target->inode : *at;
}

void Procedures::put_wcc(XdrWriter& out, const std::expected<Target, Error>& target) const {
  put_changes(out, target ? std::optional(before_of(target->inode)) : std::nullopt, now_is(target));
}

// What CREATE and its like answer.
void Procedures::put_made(XdrWriter& out, const std::expected<Inode, Error>& made,
                          const std::expected<Target, Error>& directory) const {
  put_error(out, error_of(made));
  if (made) {
    out.boolean(true);
    out.opaque(encode_handle({made->filesystem, made->id}, exports_.key));
    put_optional(out, *made);
  }
  put_wcc(out, directory);
}

// --- Attributes

void Procedures::getattr(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto file = target(in.opaque(max_handle), call);
  if (in.failed()) return;
  put_error(out, error_of(file));
  if (file) put_attributes(out, file->inode);
}

void Procedures::setattr(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto handle = in.opaque(max_handle);
  const Wanted wanted = read_wanted(in);
  std::optional<FileTime> guard;
  if (in.boolean()) guard = read_time(in);
  if (in.failed()) return;
  const auto file = target(handle, call, true);
  Error error = error_of(file);
  if (file) {
    Tree tree(store_, file->caller, now_);
    error = tree.set(file->inode, wanted, guard);
    note(tree.changed());
  }
  put_error(out, error);
  put_wcc(out, file);
}

void Procedures::access(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto handle = in.opaque(max_handle);
  const std::uint32_t wanted = in.u32();
  if (in.failed()) return;
  const auto file = target(handle, call);
  put_error(out, error_of(file));
  put_optional(out, now_is(file));
  if (file) out.u32(granted(file->inode, file->caller, file->exported->read_only, wanted));
}

void Procedures::readlink(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto file = target(in.opaque(max_handle), call);
  if (in.failed()) return;
  const bool is_link = file && file->inode.type == Type::link;
  put_error(out, file && !is_link ? Error::inval : error_of(file));
  put_optional(out, now_is(file));
  if (is_link) out.opaque(file->inode.target);
}

// --- Names

void Procedures::lookup(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto handle = in.opaque(max_handle);
  const auto name = in.text(max_path);
  if (in.failed()) return;
  const auto directory = target(handle, call);
  const auto found = directory ? Tree(store_, directory->caller, now_).lookup(directory->inode, name)
                               : std::unexpected(directory.error());
  put_error(out, error_of(found));
  if (found) {
    out.opaque(encode_handle({found->filesystem, found->id}, exports_.key));
    put_optional(out, *found);
  }
  put_optional(out, now_is(directory));
}

void Procedures::create(const Call& call, XdrReader& in, XdrWriter& out) {
  enum class How : std::uint32_t { unchecked, guarded, exclusive };
  const auto handle = in.opaque(max_handle);
  const auto name = in.text(max_path);
  const auto how = static_cast<How>(in.count(2));
  Inode like;
  Wanted wanted;
  if (how == How::exclusive)
    like.verifier = in.u64();
  else
    wanted = read_wanted(in);
  if (in.failed()) return;
  const auto directory = target(handle, call, true);
  if (!directory) return put_made(out, std::unexpected(directory.error()), directory);
  Tree tree(store_, directory->caller, now_);
  auto made = tree.create(directory->inode, name, like, wanted);
  if (!made && made.error() == Error::exist && how != How::guarded) {
    const auto there = tree.lookup(directory->inode, name);
    const bool regular = there && there->type == Type::regular;
    if (regular && how == How::exclusive && there->verifier == like.verifier) made = there;  // it was this very call
    if (regular && how == How::unchecked) {
      Wanted cut;
      cut.size = wanted.size;
      const Error error = wanted.size ? tree.set(*there, cut) : Error::ok;
      made = error == Error::ok ? there : std::unexpected(error);
      if (made && wanted.size) made = tree.changed().back();
    }
  }
  note(tree.changed());
  put_made(out, made, directory);
}

void Procedures::make_other(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto handle = in.opaque(max_handle);
  const auto name = in.text(max_path);
  const auto procedure = static_cast<Procedure>(call.procedure);
  Inode like;
  Wanted wanted;
  Error error = Error::ok;
  if (procedure == Procedure::mkdir) {
    like.type = Type::directory;
    wanted = read_wanted(in);
  } else if (procedure == Procedure::symlink) {
    like.type = Type::link;
    wanted = read_wanted(in);
    like.target = in.text(max_path);
    wanted.mode = 0777;
    if (like.target.empty()) error = Error::inval;
  } else {
    like.type = static_cast<Type>(in.count(7));
    const bool device = like.type == Type::character || like.type == Type::block;
    if (device || like.type == Type::socket || like.type == Type::fifo)
      wanted = read_wanted(in);
    else
      error = Error::badtype;
    if (device) {
      like.major = in.u32();
      like.minor = in.u32();
    }
  }
  if (in.failed()) return;
  const auto directory = target(handle, call, true);
  if (!directory) return put_made(out, std::unexpected(directory.error()), directory);
  const bool device = like.type == Type::character || like.type == Type::block;
  if (error == Error::ok && device && directory->caller.uid != 0) error = Error::perm;
  if (error != Error::ok) return put_made(out, std::unexpected(error), directory);
  Tree tree(store_, directory->caller, now_);
  const auto made = tree.create(directory->inode, name, like, wanted);
  note(tree.changed());
  put_made(out, made, directory);
}

void Procedures::remove(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto handle = in.opaque(max_handle);
  const auto name = in.text(max_path);
  if (in.failed()) return;
  const auto directory = target(handle, call, true);
  Error error = error_of(directory);
  if (directory) {
    Tree tree(store_, directory->caller, now_);
    error = tree.remove(directory->inode, name, static_cast<Procedure>(call.procedure) == Procedure::rmdir);
    note(tree.changed());
  }
  put_error(out, error);
  put_wcc(out, directory);
}

void Procedures::rename(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto from_handle = in.opaque(max_handle);
  const auto from_name = in.text(max_path);
  const auto to_handle = in.opaque(max_handle);
  const auto to_name = in.text(max_path);
  if (in.failed()) return;
  const auto from = target(from_handle, call, true), to = target(to_handle, call, true);
  Error error = from ? error_of(to) : from.error();
  if (from && catalog_of_handle(from_handle) != catalog_of_handle(to_handle)) error = Error::xdev;
  if (from && to) {
    Tree tree(store_, from->caller, now_);
    error = tree.rename(from->inode, from_name, to->inode, to_name);
    note(tree.changed());
  }
  put_error(out, error);
  put_wcc(out, from);
  put_wcc(out, to);
}

void Procedures::link(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto file_handle = in.opaque(max_handle);
  const auto directory_handle = in.opaque(max_handle);
  const auto name = in.text(max_path);
  if (in.failed()) return;
  const auto file = target(file_handle, call), directory = target(directory_handle, call, true);
  Error error = file ? error_of(directory) : file.error();
  if (file && catalog_of_handle(file_handle) != catalog_of_handle(directory_handle)) error = Error::xdev;
  if (file && directory) {
    Tree tree(store_, directory->caller, now_);
    error = tree.link(file->inode, directory->inode, name);
    note(tree.changed());
  }
  put_error(out, error);
  put_optional(out, now_is(file));
  put_wcc(out, directory);
}

void Procedures::readdir(const Call& call, XdrReader& in, std::string& reply) {
  const bool plus = static_cast<Procedure>(call.procedure) == Procedure::readdirplus;
  const auto handle = in.opaque(max_handle);
  std::uint64_t cookie = in.u64();
  const std::uint64_t verifier = in.u64();
  const std::size_t names_limit = in.u32();  // of READDIR this is the only one
  const std::size_t limit = std::min<std::size_t>(plus ? in.u32() : names_limit, max_transfer);
  if (in.failed()) return;
  XdrWriter out(reply);
  const auto directory = target(handle, call);
  Error error = error_of(directory);
  if (directory && directory->inode.type != Type::directory) error = Error::notdir;
  if (error == Error::ok && !allowed(directory->inode, directory->caller, may_read)) error = Error::acces;
  if (error == Error::ok && cookie != 0 && verifier != directory->inode.id) error = Error::bad_cookie;

  std::string listing;
  XdrWriter list(listing);
  std::size_t names = 0;
  bool full = false;
  const auto add = [&](const Entry& entry) {
    const std::size_t size = entry_overhead + entry.name.size() + padding(entry.name.size());
    full = listing_overhead + listing.size() + size + (plus ? plus_overhead : 0) > limit ||
           (plus && names > 0 && names + size > names_limit);
    if (full) return;
    names += size;
    list.boolean(true);
    list.u64(entry.inode);
    list.opaque(entry.name);
    list.u64(entry.cookie);
    if (!plus) return;
    const auto inode = omit_attributes_ ? std::nullopt : store_.load(entry.inode);
    put_optional(list, inode);
    list.boolean(inode.has_value());
    if (inode) list.opaque(encode_handle({inode->filesystem, inode->id}, exports_.key));
  };
  if (error == Error::ok) {
    if (cookie < 1) add({1, ".", directory->inode.id});
    if (cookie < 2 && !full) add({2, "..", directory->inode.parent});
    for (bool more = true; more && !full;) {
      const auto entries = store_.list(directory->inode.id, cookie, listed_at_once);
      more = entries.size() == listed_at_once;
      for (const Entry& entry : entries) {
        add(entry);
        if (full) break;
        cookie = entry.cookie;
      }
    }
    if (full && listing.empty()) error = Error::toosmall;
  }
  put_error(out, error);
  put_optional(out, now_is(directory));
  if (error != Error::ok) return;
  out.u64(directory->inode.id);
  out.raw(listing);
  out.boolean(false);
  out.boolean(!full);
}

// --- File systems

void Procedures::fsstat(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto file = target(in.opaque(max_handle), call);
  if (in.failed()) return;
  put_error(out, error_of(file));
  put_optional(out, now_is(file));
  if (!file) return;
  constexpr std::uint64_t most_files = 1ull << 40;
  const Usage usage = store_.usage(file->inode.filesystem);
  out.u64(usage.total);
  out.u64(usage.free);
  out.u64(usage.free);
  out.u64(most_files);
  out.u64(most_files - usage.files);
  out.u64(most_files - usage.files);
  out.u32(0);  // it may change at once
}

void Procedures::fsinfo(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto file = target(in.opaque(max_handle), call);
  if (in.failed()) return;
  put_error(out, error_of(file));
  put_optional(out, now_is(file));
  if (!file) return;
  constexpr std::uint32_t links = 1, symbolic_links = 2, same_everywhere = 8, sets_time = 16;
  for (int i = 0; i < 2; ++i) {  // of reads, and of writes: the most, the best, and what they are a multiple of
    out.u32(max_transfer);
    out.u32(max_transfer);
    out.u32(4096);
  }
  out.u32(64u << 10);  // best for listings
  out.u64(max_file_size);
  put_time(out, {0, 1});
  out.u32(links | symbolic_links | same_everywhere | sets_time);
}

void Procedures::pathconf(const Call& call, XdrReader& in, XdrWriter& out) {
  const auto file = target(in.opaque(max_handle), call);
  if (in.failed()) return;
  put_error(out, error_of(file));
  put_optional(out, now_is(file));
  if (!file) return;
  out.u32(max_links);
  out.u32(max_name);
  out.boolean(true);   // longer names are refused, not cut off
  out.boolean(true);   // only root gives files away
  out.boolean(false);  // case matters ...
  out.boolean(true);   // ... and is kept
}

}  // namespace sd::nfs
