#include "runtime/bucket/bucket_lock.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <random>
#include <vector>

#include "core/services/http/text.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

constexpr std::size_t max_lock_objects = 10'000;
constexpr std::int64_t lease_timeouts = 3;  // a renewal may time out and still be retried
constexpr std::int64_t renewals_per_lease = 6;
constexpr std::int64_t max_lock_wait_ms = 300'000;
constexpr std::string_view lock_body = "sheepdog lock\n";

std::string new_lock_owner() { return fmt::format("{:08x}{:08x}", std::random_device()(), std::random_device()()); }

// 0 for an object that is not a lock.
http::Moment lock_end(std::string_view name) {
  const std::uint64_t end_s = http::parse_number(name.substr(0, name.find('-'))).value_or(0);
  return end_s >> 36 == 0 && !name.contains('/') ? static_cast<http::Moment>(end_s) * 1000 : 0;
}

CommandError locked_error(const S3Client& client, http::Moment end) {
  return {exit_code::not_now,
          fmt::format("another process is writing to the archive {} (locked until {}); nothing was changed",
                      client.url().text(), http::iso_date(end, false))};
}

}  // namespace

BucketLock::BucketLock(S3Client& client)
    : client_(client),
      lease_ms_(lease_timeouts * client.url().timeout_s * 1000),
      owner_(new_lock_owner()),
      upkeep_(client, [this] {
        if (Clock::now() > release_by_.load()) throw CommandError(exit_code::system, "timed out");
      }) {
  fence_.deadline = [this](http::Moment now) {
    const http::Moment expires = expires_;
    if (now + 1000 > expires)
      throw CommandError(exit_code::system,
                         fmt::format("the lock on {} has expired: this process was paused, or the endpoint "
                                     "was unavailable or too slow",
                                     client_.url().text()));
    return expires;
  };
}

// Delegates, so that the destructor withdraws the lock if acquiring fails.
BucketLock::BucketLock(S3Client& client, const Notice& notice) : BucketLock(client) {
  acquire(notice);
  conditional_writes_ = client_.create("locks/" + names_.back(), lock_body) == S3Client::Created::exists;
  renewer_ = std::jthread([this](const std::stop_token& stop) { renew(stop); });
}

BucketLock::~BucketLock() {
  release_by_ = Clock::now() + std::chrono::seconds(3);
  renewer_ = {};
  if (fence_.unanswered == 0) remove_own(0);
}

// Returns the end of the lease. The lock lasts longer, so that the server can finish an accepted request.
http::Moment BucketLock::put_lock(S3Client& through) {
  const http::Moment expires = (through.server_time() + lease_ms_) / 1000 * 1000;
  const std::string name = fmt::format("{:011}-{}", (expires + lease_ms_ / 3) / 1000, owner_);
  std::erase(names_, name);
  names_.push_back(name);
  through.put("locks/" + name, lock_body);
  return expires;
}

void BucketLock::remove_own(std::size_t keep) {
  for (; names_.size() > keep; names_.pop_front()) try {
      upkeep_.remove("locks/" + names_.front());
    } catch (const std::exception&) {
      continue;  // it expires, and a later writer deletes it
    }
}

// Also deletes void locks.
std::set<std::string> BucketLock::other_locks() {
  const http::Moment before = client_.server_time();  // a lock may be renewed while it is being listed
  std::vector<std::string> listed;
  client_.list("locks/", max_lock_objects, [&](const S3Object& object) { listed.push_back(object.key); });
  if (!names_.empty()) expect_held();
  if (!names_.empty() && std::ranges::count(listed, names_.back()) == 0)
    throw CommandError(exit_code::failed,
                       fmt::format("{} does not list an object that was just written; an archive needs an "
                                   "endpoint with consistent listings",
                                   client_.url().text()));
  std::set<std::string> others;
  for (const std::string& name : listed) {
    if (name.ends_with(owner_) || lock_end(name) == 0) continue;
    if (lock_end(name) > before)
      others.insert(name);
    else
      client_.remove("locks/" + name);
  }
  return others;
}

void BucketLock::expect_no_writer(S3Client& client) {
  const std::set<std::string> others = BucketLock(client).other_locks();
  if (!others.empty()) throw locked_error(client, lock_end(*others.rbegin()));
}

void BucketLock::acquire(const Notice& notice) {
  constexpr std::int64_t poll_ms = 1000;
  const std::int64_t max_wait_ms = std::max(max_lock_wait_ms, 2 * lease_ms_);
  std::set<std::string> first_seen;
  for (std::int64_t waited_ms = 0;; waited_ms += poll_ms / 2) {
    std::set<std::string> others = other_locks();
    if (others.empty()) {
      expires_ = put_lock(client_);
      others = other_locks();
      if (others.empty()) return;
      client_.remove("locks/" + names_.back());
      names_.clear();
      owner_ = new_lock_owner();  // a late copy of that DELETE must not hit the next lock
    }
    if (waited_ms == 0) first_seen = others;
    const http::Moment end = lock_end(*others.rbegin());
    const std::int64_t left_ms = end - client_.server_time();
    if (!std::ranges::includes(first_seen, others) || std::max(left_ms, waited_ms) > max_wait_ms)
      throw locked_error(client_, end);
    if (waited_ms == 0)
      notice(fmt::format("waiting up to {} s for the lock on {}", left_ms / 1000 + 1, client_.url().text()));
    client_.back_off(poll_ms);
  }
}

void BucketLock::renew(const std::stop_token& stop) {
  const std::chrono::milliseconds interval(lease_ms_ / renewals_per_lease);
  std::mutex mutex;
  std::unique_lock guard(mutex);
  std::condition_variable_any stopped;
  while (!stopped.wait_for(guard, stop, interval, [&] { return stop.stop_requested(); })) try {
      if (upkeep_.server_time() >= expires_) return;
      const http::Moment expires = put_lock(upkeep_);
      if (upkeep_.server_time() >= expires_) return;  // another writer may have come and gone
      if (expires <= expires_) continue;              // the server's clock went back; the old lock must stay
      expires_ = expires;
      remove_own(1);
    } catch (const std::exception&) {
      continue;  // the fence reports it if the lease runs out
    }
}

}  // namespace sd::backup
