// The lease that makes one process the writer of an archive in a bucket.
//
// A writer may be killed, so its lock must expire. It may also be paused between checking its lease and sending a
// DELETE, so a check by the client is not enough. Such requests are therefore presigned to expire with the lease, and
// the server refuses them before another writer can take over. Only the server's clock counts.
//
// A lock is an object locks/TIME-OWNER, void after TIME (seconds since 1970). A writer puts its own and then lists
// the folder; of two that do so at once, at least one sees the other and withdraws. This needs a listing that shows
// completed writes, but no conditional writes. A renewal puts a new object before it deletes the old one.
#pragma once
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <thread>

#include "runtime/bucket/s3_client.hpp"

namespace sd::backup {

class BucketLock {
 public:
  using Notice = std::function<void(const std::string&)>;

  // Waits for a lock that is not being renewed, and tells `notice` so. Throws a CommandError (not_now) if another
  // writer is active. `client` must have had a reply from the server.
  BucketLock(S3Client& client, const Notice& notice);
  // Takes a few seconds at most. The lock is left to expire if a fenced request may still take effect.
  ~BucketLock();
  BucketLock(const BucketLock&) = delete;
  BucketLock& operator=(const BucketLock&) = delete;

  // Without uploading anything. Throws a CommandError (not_now) if a lock is valid.
  static void expect_no_writer(S3Client& client);

  void expect_held() const { (void)fence_.deadline(client_.server_time()); }
  S3Fence* fence() { return &fence_; }
  bool has_conditional_writes() const { return conditional_writes_; }

 private:
  using Clock = std::chrono::steady_clock;

  explicit BucketLock(S3Client& client);
  http::Moment put_lock(S3Client& through);
  std::set<std::string> other_locks();
  void acquire(const Notice& notice);
  void renew(const std::stop_token& stop);
  void remove_own(std::size_t keep);

  S3Client& client_;
  const std::int64_t lease_ms_;
  std::string owner_;
  std::atomic<Clock::time_point> release_by_ = Clock::time_point::max();
  S3Client upkeep_;                // renews and releases, also after `client_` was cancelled
  std::deque<std::string> names_;  // own locks that may exist, oldest first
  std::atomic<http::Moment> expires_ = 0;
  S3Fence fence_;
  bool conditional_writes_ = false;
  std::jthread renewer_;
};

}  // namespace sd::backup
