class Rq < Formula
  desc "Replicated SQLite with failover and point-in-time recovery"
@HOMEPAGE@  version "@VERSION@"
  license any_of: ["MIT", "Apache-2.0"]

@DOWNLOADS@
  def install
    bash_completion.install Dir["share/bash-completion/completions/*"]
    prefix.install "bin", "share"
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/rqd -version")
  end
end
