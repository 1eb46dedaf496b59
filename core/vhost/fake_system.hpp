// system.hpp in memory, for tests, the fuzzer and the simulator.
#pragma once
#include <algorithm>
#include <deque>
#include <functional>
#include <set>
#include <utility>

#include "core/vhost/system.hpp"

namespace sd::vhost {

// What both sides' descriptors refer to.
struct FakeObject {
  std::vector<std::byte> memory;  // empty: an eventfd or a socket
  bool signalled = false;
  std::function<void()> on_signal;
  std::vector<std::vector<std::byte>> sent;
};
using FakeObjectPtr = std::shared_ptr<FakeObject>;

inline FakeObjectPtr fake_object(std::size_t bytes = 0) {
  auto object = std::make_shared<FakeObject>();
  object->memory.resize(bytes);
  return object;
}

class FakeFile final : public File, public Mapping {
 public:
  explicit FakeFile(FakeObjectPtr object, FileRange range = {}) : object_(std::move(object)), range_(range) {}

  std::span<std::byte> bytes() const override { return std::span(object_->memory).subspan(range_.offset, range_.size); }
  Result<std::unique_ptr<Mapping>> map(FileRange range) override {
    const std::size_t size = object_->memory.size();
    if (range.offset > size || range.size > size - range.offset) return std::unexpected("the file is too small");
    return std::make_unique<FakeFile>(object_, range);
  }
  bool is_event() override { return object_->memory.empty(); }
  bool watch(std::uint32_t) override { return true; }
  void signal() override {
    object_->signalled = true;
    if (object_->on_signal) object_->on_signal();
  }
  bool send(std::span<const std::byte> message, File*) override {
    object_->sent.emplace_back(message.begin(), message.end());
    return true;
  }

 private:
  FakeObjectPtr object_;
  FileRange range_;
};

class FakeLink final : public Link {
 public:
  // The front end sends a message.
  void send(Message request, std::span<const std::byte> payload, std::vector<FakeObjectPtr> files = {}) {
    const Header header{static_cast<std::uint32_t>(request), Header::version,
                        static_cast<std::uint32_t>(payload.size())};
    send_bytes(bytes_of(header), std::move(files));
    send_bytes(payload);
  }
  void send_bytes(std::span<const std::byte> bytes, std::vector<FakeObjectPtr> files = {}) {
    if (!bytes.empty()) unread_.push_back({{bytes.begin(), bytes.end()}, std::move(files)});
  }
  bool has_input() const { return !unread_.empty(); }
  // The driver reads, as by recvmsg. There must be input.
  std::size_t receive(std::span<std::byte> to) {
    auto& [bytes, files] = unread_.front();
    for (FakeObjectPtr& file : std::exchange(files, {})) files_.push_back(std::make_unique<FakeFile>(std::move(file)));
    const auto size = std::min(std::ssize(to), std::ssize(bytes));
    std::copy_n(bytes.begin(), size, to.begin());
    bytes.erase(bytes.begin(), bytes.begin() + size);
    if (bytes.empty()) unread_.pop_front();
    return static_cast<std::size_t>(size);
  }

  File& socket() override { return socket_; }
  std::vector<std::unique_ptr<File>> take_files() override { return std::exchange(files_, {}); }
  Result<std::unique_ptr<File>> create_memory(std::size_t size) override {
    return std::make_unique<FakeFile>(fake_object(size));
  }
  bool memory_lost() const override { return lost; }

  const FakeObjectPtr replies = fake_object();
  bool lost = false;

 private:
  FakeFile socket_{replies};
  std::deque<std::pair<std::vector<std::byte>, std::vector<FakeObjectPtr>>> unread_;
  std::vector<std::unique_ptr<File>> files_;
};

struct FakeSocketDirectory final : SocketDirectory {
  std::string path_of(const std::string& name) const override { return "/vhost/" + name; }
  Result<> listen(const std::string& name) override {
    if (!names.insert(name).second) return std::unexpected("the socket is in use");
    return {};
  }
  void remove(const std::string& name) override { names.erase(name); }

  std::set<std::string> names;
};

}  // namespace sd::vhost
