// Which node serves a catalog. Every node that could has a Seat; the one that attaches the catalog's disk exclusively
// holds it, and writes its address onto the disk. The others read it there, and pass their clients on (relay.hpp). When
// the holder is gone, whoever attaches the disk next goes on where it ended.
//
//   Seat seat({.disk = ".http.catalog", ...});
//   const Seat::Role role = seat.role();
//   if (role.catalog) serve(*role.catalog);
//   else if (!role.holder.empty()) pass_on(role.holder);   // if it does not answer: seat.look_again()
//   else wait_and_ask_again();
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "runtime/services/catalog/catalog.hpp"

namespace sd::catalog {

// Of the disks that a catalog speaks of. Recovery looks at each 2 TB of a disk, written or not.
inline constexpr std::uint64_t data_disk_size = 1ull << 50;

struct SeatOptions {
  std::string disk{};                   // the catalog's; created if there is none
  std::vector<std::string> disks{};     // others that are to exist: what the catalog speaks of
  std::vector<std::string> gateways{};  // serve NBD, as runtime::parse_gateway has them; this node first
  Endpoint client{};                    // this node's client port
  std::string address{};                // where this node serves those who are passed on to it
  std::function<void(Database&)> schema;
  std::function<void(const std::string&)> log;  // lines for people; called on threads of the seat
  CatalogOptions catalog{};
};

class Seat {
 public:
  explicit Seat(SeatOptions options);
  ~Seat();  // gives the catalog up
  Seat(const Seat&) = delete;
  Seat& operator=(const Seat&) = delete;

  struct Role {
    std::shared_ptr<Catalog> catalog{};  // this node holds it
    std::string holder{};                // another node does: its address
    std::string secret{};                // the holder's, known to all who may read the cluster's disks
  };
  // Any thread. Both are empty while nobody is known to hold it.
  Role role() const;
  // The holder does not answer.
  void look_again();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

// What the holder writes onto the disk, at holder_offset.
struct Holder {
  std::string address;  // empty: nobody ever was
  std::string secret;
};
std::string encode_holder(const Holder& holder);  // one block
Holder decode_holder(std::span<const std::byte> block);

}  // namespace sd::catalog
