#include "runtime/backup/changes.hpp"

#include <algorithm>

#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/cluster/sources.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

namespace {

std::string read_object(VdiClient& client, const Side& side, std::uint64_t index, bool has_data) {
  const std::uint64_t length = cluster::bytes_in_object(side.size, index);
  return has_data ? read_range(client, side.name, index * limits::object_size, length) : std::string(length, '\0');
}

}  // namespace

std::vector<Vid> read_sources(VdiClient& client, const Side& side, std::uint64_t first) {
  const std::uint64_t objects = (side.size + limits::object_size - 1) / limits::object_size;
  if (first >= objects) return {};
  const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(objects - first, client::max_mapped_objects));
  const std::string bytes = client.bytes(client.call_until_done(client::VdiSources{side.name, first, count}));
  Reader reader(bytes);
  std::vector<Vid> sources(count);
  for (Vid& source : sources) source = reader.u32();
  if (!reader.complete())
    throw CommandError(exit_code::system, "invalid reply from the node: the allocation map has the wrong size");
  return sources;
}

ChangeReader::ChangeReader(const Context& context, Side now, Side before, const char* activity,
                           std::uint64_t first_object)
    : now_(std::move(now)),
      before_(std::move(before)),
      now_map_(context, now_.name, now_.size),
      before_map_(context, before_.name, before_.size),
      client_(context.connect()),
      workers_(context),
      next_(first_object),
      reported_(std::min(first_object * limits::object_size, now_.size)),
      progress_(context.progress(activity, now_.size - reported_)) {}

// The object lies inside both sides.
bool ChangeReader::is_shared(std::uint64_t index) {
  if (index >= shared_begin_ + shared_.size()) {
    const std::vector<Vid> now = read_sources(*client_, now_, index), before = read_sources(*client_, before_, index);
    // Vids are reused. A vid means the same entry in both replies only if it is still the source afterwards.
    const std::vector<Vid> again = read_sources(*client_, now_, index);
    shared_begin_ = index;
    shared_.resize(std::min(now.size(), before.size()));
    for (std::size_t i = 0; i < shared_.size(); ++i)
      shared_[i] = now[i] == again[i] && cluster::same_view({now[i], now_.size}, {before[i], before_.size}, index + i);
  }
  return shared_[index - shared_begin_];
}

void ChangeReader::read_ahead() {
  while (in_flight_.size() < Workers::count) {
    const std::uint64_t in_now = now_map_.next_data(next_), in_before = before_map_.next_data(next_);
    const std::uint64_t index = std::min(in_now, in_before);
    if (index == Contents::none) return;
    next_ = index + 1;
    if (in_now == in_before && is_shared(index)) continue;
    in_flight_.push_back(std::async(std::launch::async, [this, index, in_now, in_before, &client = workers_.next()] {
      Object read{index * limits::object_size,
                  read_object(client, now_, index, in_now == index),
                  read_object(client, before_, index, in_before == index),
                  {}};
      if (read.now != read.before)
        read.difference =
            ContentDigest::of_object(read.offset, read.now) ^ ContentDigest::of_object(read.offset, read.before);
      return read;
    }));
  }
}

std::optional<ChangeReader::Object> ChangeReader::next() {
  stop_if_interrupted();
  read_ahead();
  std::optional<Object> read;
  if (!in_flight_.empty()) {
    read = in_flight_.front().get();
    in_flight_.pop_front();
    read_ahead();
  }
  const std::uint64_t done = read ? std::min(read->offset + limits::object_size, now_.size) : now_.size;
  progress_(done - std::exchange(reported_, done));
  return read;
}

bool same_contents(const Context& context, const Side& a, const Side& b) {
  if (a.size != b.size) return false;
  ChangeReader reader(context, a, b, "Comparing");
  while (const auto read = reader.next())
    if (read->now != read->before) return false;
  return true;
}

ContentDigest read_digest(const Context& context, const Side& now, const Side& before) {
  ChangeReader reader(context, now, before, "Verifying");
  ContentDigest digest;
  while (const auto read = reader.next()) digest ^= read->difference;
  return digest;
}

}  // namespace sd::backup
