// What vhost-user needs from the operating system: sockets, passed file descriptors and shared memory. The runtime
// and the simulator implement it.
//
// These are handles rather than effects, because a machine must own a mapping for exactly as long as it has pointers
// into it. No call blocks or calls back into a machine. Errors are messages for the user.
#pragma once
#include <expected>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/vhost/protocol.hpp"

namespace sd::vhost {

template <typename T = void>
using Result = std::expected<T, std::string>;

// Shared memory. The other process can change it at any time.
class Mapping {
 public:
  virtual ~Mapping() = default;
  virtual std::span<std::byte> bytes() const = 0;
};

// A file descriptor. Mappings outlive it.
class File {
 public:
  virtual ~File() = default;
  virtual Result<std::unique_ptr<Mapping>> map(FileRange range) = 0;
  // Whether it is an eventfd. Only then may the next two be called.
  virtual bool is_event() = 0;
  // The driver reports its events as kicks of this queue. False: it lacks the resources.
  virtual bool watch(std::uint32_t queue) = 0;
  // May be deferred to the end of the driver's turn, or until the file is closed.
  virtual void signal() = 0;
  // False: it is not a socket, or cannot take the whole message now.
  virtual bool send(std::span<const std::byte> message, File* passed) = 0;
};

// A connection from a front end. It outlives its files and mappings.
class Link {
 public:
  virtual File& socket() = 0;
  // The files that arrived since the last call.
  virtual std::vector<std::unique_ptr<File>> take_files() = 0;
  virtual Result<std::unique_ptr<File>> create_memory(std::size_t size) = 0;  // filled with zeros
  // A mapping has lost its file, and reads as zeros.
  virtual bool memory_lost() const = 0;

 protected:
  ~Link() = default;
};

// The directory in which a node's vhost-user sockets are.
class SocketDirectory {
 public:
  virtual std::string path_of(const std::string& name) const = 0;
  virtual Result<> listen(const std::string& name) = 0;
  virtual void remove(const std::string& name) = 0;  // connections stay open

 protected:
  ~SocketDirectory() = default;
};

}  // namespace sd::vhost
