#include "apps/csi/protocol/server.hpp"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_builder.h>

#include <semaphore>
#include <thread>

#include "core/api/printable_text.hpp"

namespace sd::csi {

namespace {

constexpr int max_calls = 256, max_request_bytes = 256 << 10;
constexpr std::size_t max_status_message = 2000;  // clients limit the size of headers

class Dispatcher final : public grpc::CallbackGenericService {
 public:
  explicit Dispatcher(Methods methods) : methods_(std::move(methods)) {}

  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext* context) override {
    return new Call(*this, context->method());
  }

 private:
  class Call final : public grpc::ServerGenericBidiReactor {
   public:
    Call(Dispatcher& server, std::string method) : server_(server), method_(std::move(method)) { StartRead(&buffer_); }

    void OnReadDone(bool ok) override {
      if (!ok) return fail(Code::INVALID_ARGUMENT, "the call has no request");
      if (!server_.methods_.contains(method_)) return fail(Code::UNIMPLEMENTED, "this plugin does not have the method");
      if (!server_.free_calls_.try_acquire()) return fail(Code::UNAVAILABLE, "too many calls are in flight; retry");
      std::thread([this, &free_calls = server_.free_calls_] {
        run();
        free_calls.release();
      }).detach();
    }
    void OnDone() override { delete this; }

   private:
    void run() try {
      std::vector<grpc::Slice> parts;
      if (!buffer_.Dump(&parts).ok()) refuse(Code::INVALID_ARGUMENT, "the request cannot be read");
      std::string request;
      for (const grpc::Slice& part : parts) request.append(part.begin(), part.end());
      const grpc::Slice reply(server_.methods_.at(method_)(request));
      buffer_ = grpc::ByteBuffer(&reply, 1);
      StartWriteAndFinish(&buffer_, {}, grpc::Status::OK);
    } catch (const Refusal& refusal) {
      fail(refusal.code, refusal.what());
    } catch (const std::exception& error) {
      fail(Code::INTERNAL, error.what());
    }

    void fail(Code code, const std::string& why) {
      const std::string message = client::printable(why.substr(0, max_status_message));
      log_line(method_ + ": " + message);
      Finish({code, message});
    }

    Dispatcher& server_;
    const std::string method_;
    grpc::ByteBuffer buffer_;
  };

  const Methods methods_;
  std::counting_semaphore<max_calls> free_calls_{max_calls};
};

}  // namespace

void start_server(const std::string& socket, Methods methods) {
  static Dispatcher dispatcher(std::move(methods));
  grpc::ServerBuilder builder;
  builder.AddListeningPort("unix:" + socket, grpc::InsecureServerCredentials());
  builder.SetMaxReceiveMessageSize(max_request_bytes);
  builder.RegisterCallbackGenericService(&dispatcher);
  static const auto server = builder.BuildAndStart();
  if (!server) throw std::runtime_error("cannot listen on " + socket + "; its directory must exist");
}

void log_line(const std::string& text) { std::fputs((client::printable(text) + "\n").c_str(), stderr); }

}  // namespace sd::csi
