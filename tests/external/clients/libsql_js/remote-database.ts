import Database from "libsql";

export class RemoteDatabase extends Database {
  constructor() {
    const options = { authToken: process.env.DATABASE_AUTH_TOKEN } as Database.Options;
    super(process.env.DATABASE_URL ?? "http://localhost:4001", options);
  }
}
