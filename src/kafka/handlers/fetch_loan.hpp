// Lends the borrowed batches of a fetch to the connection that sends them.
#pragma once

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "net/loan.hpp"
#include "net/mailbox.hpp"
#include "stream/api/partitions.hpp"
#include "stream/format/batch.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::kafka {

// Null if `fetched` has borrowed nothing.
inline std::shared_ptr<net::Loan> make_loan(std::shared_ptr<const stream::FetchResult> fetched,
                                            std::shared_ptr<net::Mailbox> mailbox) {
  std::vector<const stream::Lender*> lenders;  // `fetched` owns them
  for (const stream::FetchedPartition& partition : *fetched)
    for (const stream::BorrowedBatch& batch : partition.borrowed)
      if (lenders.empty() || lenders.back() != batch.owner.get())
        lenders.push_back(batch.owner.get());
  if (lenders.empty()) return nullptr;

  auto loan = std::make_shared<net::Loan>();
  loan->offload = [lender = lenders.front(), mailbox = std::move(mailbox)](net::Loan::Job work,
                                                                           net::Loan::Job done) {
    lender->post([mailbox, work = std::move(work), done = std::move(done)] {
      (void)detail::guarded(work);
      mailbox->post(done);
    });
  };
  loan->is_current = [lenders = std::move(lenders)] {
    return std::ranges::all_of(lenders, &stream::Lender::is_current);
  };
  loan->verify = [fetched = std::move(fetched)] {
    return std::ranges::all_of(*fetched, [](const stream::FetchedPartition& one) {
      return std::ranges::all_of(one.borrowed, stream::has_valid_crc,
                                 &stream::BorrowedBatch::stored);
    });
  };
  return loan;
}

}  // namespace varve::inline v0::kafka
