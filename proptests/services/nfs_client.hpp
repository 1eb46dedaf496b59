// An NFS version 3 client (RFC 1813) with a hard mount. Each transmission goes to the Router of any node.
#pragma once
#include "core/services/nfs/protocol.hpp"
#include "core/services/nfs/xdr.hpp"
#include "proptests/services/workload.hpp"

namespace sd::nfs {
class Router;
}

namespace sd::servicesim {

struct Arguments {
  std::string bytes;
  Arguments& words(std::initializer_list<std::uint32_t> values);
  Arguments& hyper(std::uint64_t value);
  Arguments& opaque(std::string_view value);
  Arguments& attributes(std::optional<std::uint32_t> uid, std::optional<std::uint64_t> size);  // sattr3
};

struct NfsCall {
  std::string title;  // for the trace
  nfs::Procedure procedure;
  Arguments arguments;
  Needs needs{};
  Process* node = nullptr;  // of the first transmission; null: any
  bool mounts = false;      // it is MNT, whatever `procedure` says
};

struct NfsReply {
  std::string title;
  nfs::Error error = nfs::Error::ok;
  std::string results;  // what follows the status
  Interval when;
  bool retransmitted = false;
  bool ok() const { return error == nfs::Error::ok; }
};

struct Results : nfs::XdrReader {
  explicit Results(const NfsReply& reply) : XdrReader(reply.results) {}
  struct Attributes {
    std::uint32_t uid = 0;
    std::uint64_t size = 0;
  };
  Attributes attributes();                          // fattr3
  std::optional<Attributes> optional_attributes();  // post_op_attr
  std::optional<Attributes> changes();              // wcc_data; returns the later attributes
  std::string handle() { return std::string(text(nfs::max_handle)); }
};

class NfsClient {
 public:
  explicit NfsClient(World& world) : world_(world), sim_(world.sim) {}
  static services::ServiceKind service();

  // Retransmits until there is a reply other than JUKEBOX, and returns when no node works on the call any more. Fails
  // the run if an error is neither in `refusals` nor explained by a fault.
  NfsReply call(Fiber& fiber, const NfsCall& what, std::initializer_list<nfs::Error> refusals = {});
  NfsReply must(Fiber& fiber, const NfsCall& what, std::initializer_list<nfs::Error> refusals = {});  // outlasts faults
  std::string mount(Fiber& fiber, const std::string& name);
  bool send_once(Fiber& fiber, const NfsCall& what);  // to its node; true if it succeeds

 private:
  class Connection;
  Slice record_of(std::uint32_t xid, const NfsCall& what);
  std::optional<std::string> transmit(Fiber& fiber, Process& to, const Slice& record);

  World& world_;
  Scheduler& sim_;
  std::map<const Process*, std::shared_ptr<nfs::Router>> routers_;
  std::uint32_t last_xid_ = 0;
};

}  // namespace sd::servicesim
