#include "kafka/call.hpp"

#include <exception>
#include <initializer_list>

#include "auth/access_outcomes.hpp"
#include "kafka/wire/diagnostics.hpp"

namespace varve::inline v0::kafka {

Call::Call(Setup setup)
    : setup_(std::move(setup)),
      mailbox_(setup_.context->mailbox),
      response_lease_(setup_.context->response_memory) {}

void Call::start(std::function<void()> completed) {
  completed_ = std::move(completed);
  run_step([this] {
    // A node without the metadata would deny that topics and users exist. Clients try another.
    if (const auto cluster = service().catalog().cluster();
        cluster && !cluster->ready && api().key != wire::VarveStatusRequest::api.key) {
      outcome = {.respond = false, .disconnect = ""};
    } else {
      handle();
    }
  });
}

void Call::interrupt() const {
  if (cancel_) cancel_();
}

std::size_t Call::leased_bytes() const noexcept {
  return setup_.buffer ? setup_.buffer->lease.bytes() : 0;
}

void Call::charge_elements(std::size_t elements) noexcept {
  constexpr std::size_t bytes_per_element = 160;  // an estimate, with its part of the response
  setup_.buffer->lease.add(elements * bytes_per_element);
}

void Call::offload(std::function<void()> work) {
  ++pending_;
  context().worker->run([self = shared_from_this(), work = std::move(work)] {
    std::exception_ptr failure;
    try {
      work();
    } catch (...) {
      failure = std::current_exception();
    }
    self->resume([failure] {
      if (failure) std::rethrow_exception(failure);
    });
  });
}

void Call::resume(std::function<void()> step) {
  mailbox_->post([self = shared_from_this(), step = std::move(step)] { self->run_step(step); });
}

void Call::run_step(const std::function<void()>& step) {
  if (pending_ == 0) return;  // an earlier step threw
  try {
    step();
    --pending_;
  } catch (const std::exception& exception) {
    // A callback may have been lost, so stop waiting for them.
    pending_ = 0;
    outcome = {.respond = false, .disconnect = exception.what()};
  }
  if (pending_ != 0) return;
  cancel_ = nullptr;
  std::exchange(completed_, nullptr)();
}

bool Call::allows(auth::Operation operation, auth::ResourceType type, std::string_view name) const {
  return context().options.security.allows(session().principal, operation, type, name);
}

void Call::note_append(std::string_view topic, wire::Code code) const {
  const auto& id = header().client_id;
  auth::note_answer(service(), session().principal, stream::CompletedRequest::Kind::produce, topic,
                    code, id ? std::string_view(*id) : std::string_view());
}

wire::Code Call::authorize(auth::Operation operation, auth::ResourceType type,
                           std::string_view name) const {
  const bool is_allowed = allows(operation, type, name);
  auth::note_access(service(), session().principal, operation, type, name, is_allowed);
  if (is_allowed) return wire::Code::none;
  context().reporter.denied(session().principal, api().name, name);
  switch (type) {
    case auth::ResourceType::topic:
      return wire::code::topic_authorization_failed;
    case auth::ResourceType::group:
      return wire::code::group_authorization_failed;
    case auth::ResourceType::transactional_id:
      return wire::code::transactional_id_authorization_failed;
    default:
      return wire::code::cluster_authorization_failed;
  }
}

wire::Code Call::authorize_cluster(auth::Operation operation) const {
  return authorize(operation, auth::ResourceType::cluster, auth::cluster_name);
}

std::int32_t Call::operations(auth::ResourceType type, std::string_view name) const {
  using enum auth::Operation;
  const auto allowed_of = [&](std::initializer_list<auth::Operation> candidates) {
    std::uint32_t bits = 0;
    for (const auth::Operation operation : candidates)
      if (allows(operation, type, name)) bits |= 1U << static_cast<unsigned>(operation);
    return static_cast<std::int32_t>(bits);
  };
  if (type == auth::ResourceType::group)
    return allowed_of({read, remove, describe, describe_configs, alter_configs});
  if (type == auth::ResourceType::topic)
    return allowed_of(
        {read, write, create, remove, alter, describe, describe_configs, alter_configs});
  return allowed_of(
      {create, alter, describe, cluster_action, describe_configs, alter_configs, idempotent_write});
}

}  // namespace varve::inline v0::kafka
